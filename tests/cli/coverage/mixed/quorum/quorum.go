// All functions of this package are inlined.
package quorum

func Of(nodes int) int {
	if nodes > 7 { // runs
		println("too many nodes") // never
	}
	return nodes/2 + 1 // runs
}
