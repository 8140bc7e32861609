// Three tests that are flaky on purpose: chaos test -n 40 -- go test
package flaky

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// Two goroutines withdraw without a lock, and write to a journal in between.
func TestRace(t *testing.T) {
	journal, balance := filepath.Join(t.TempDir(), "journal"), 40
	var done sync.WaitGroup
	for worker := 0; worker < 2; worker++ {
		done.Add(1)
		go func() {
			defer done.Done()
			for turn := 0; turn < 20; turn++ {
				before := balance
				os.WriteFile(journal, []byte("withdrawal"), 0o600)
				balance = before - 1
			}
		}()
	}
	done.Wait()
	if balance != 0 {
		t.Fatalf("%d withdrawals were lost", balance)
	}
}

// The deadline leaves little room for a thread that is not scheduled.
func TestTimeout(t *testing.T) {
	began := time.Now()
	for step := 0; step < 10; step++ {
		time.Sleep(10 * time.Millisecond)
		os.ReadDir(".")
	}
	if took := time.Since(began); took > 110*time.Millisecond {
		t.Fatalf("it took %v", took)
	}
}

// Go iterates over a map in a random order.
func TestMapOrder(t *testing.T) {
	isUp := map[int]bool{1: true, 2: false, 3: true, 4: false, 5: true, 6: false, 7: true, 8: false}
	for replica, up := range isUp {
		if !up {
			t.Fatalf("replica %d was chosen, but is down", replica)
		}
		break
	}
}
