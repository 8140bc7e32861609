package main

// int checksum(int);
import "C"

import (
	"math"
	"os"

	"example.com/app/quorum"
)

// It needs no stack, so its first instruction may be from the inlined IsNaN.
//
//go:noinline
func isUnknown(load float64) bool {
	return math.IsNaN(load) // never
}

func main() {
	if len(os.Args) > 5 { // runs
		println(isUnknown(1)) // never
	}
	println(quorum.Of(len(os.Args)), C.checksum(1)) // runs
}
