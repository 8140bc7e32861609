package main

import "os"

func main() {
	done := make(chan int)
	go func() {
		done <- len(os.Args) // runs
	}()
	if <-done > 5 {
		println("<script>") // never
	}
}
