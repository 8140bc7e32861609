// These tests start the server as a program of its own. Build it first: go build -o voterd ./server
package voter

import (
	"fmt"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// votes starts a server, lets the candidates ask it at the same time, and counts the granted votes.
func votes(t *testing.T, candidates ...string) (count int) {
	server := exec.Command("./voterd", filepath.Join(t.TempDir(), "vote"))
	server.Stderr = os.Stderr
	output, _ := server.StdoutPipe()
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer server.Wait()
	defer server.Process.Kill()
	var address string
	fmt.Fscan(output, &address)
	client, err := rpc.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	calls := make(chan *rpc.Call, len(candidates))
	for _, candidate := range candidates {
		client.Go("Voter.RequestVote", candidate, new(bool), calls)
	}
	for range candidates {
		call := <-calls
		if call.Error != nil {
			t.Fatal(call.Error)
		}
		if *call.Reply.(*bool) {
			count++
		}
	}
	return count
}

func TestOneCandidate(t *testing.T) {
	if count := votes(t, "n1"); count != 1 {
		t.Fatalf("%d votes were granted", count)
	}
}

func TestTwoCandidates(t *testing.T) {
	if count := votes(t, "n1", "n2"); count != 1 {
		t.Fatalf("%d votes were granted in one term", count)
	}
}
