// A correct server that makes no system call for a long time, during its boot and once more after it.
package main

import (
	"crypto/sha512"
	"fmt"
	"os"
	"sync/atomic"
	"time"
)

// The runtime randomizes each select, so the loop has no period.
func poll() {
	closed, started, stop := make(chan bool), make(chan bool), make(chan bool)
	close(closed)
	go func() {
		close(started)
		for {
			select {
			case <-closed:
			case <-stop:
				return
			}
		}
	}()
	<-started
	stop <- true
}

func count() {
	var stop, turns int64
	time.AfterFunc(time.Millisecond, func() { atomic.StoreInt64(&stop, 1) })
	for atomic.LoadInt64(&stop) == 0 {
		turns++
	}
	fmt.Println(turns, "turns")
}

func hash() {
	var sum [sha512.Size]byte
	for round := 0; round < 4_000_000; round++ {
		sum = sha512.Sum512(sum[:])
	}
	fmt.Println(sum[0])
}

func main() {
	work := map[string]func(){"poll": poll, "count": count, "hash": hash, "idle": func() {}}
	work[os.Args[1]]()
	fmt.Println("leads in term 1")
	time.Sleep(4 * time.Second)
	work[os.Args[2]]()
	fmt.Println("done")
	time.Sleep(time.Hour)
}
