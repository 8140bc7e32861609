// A Raft node that only votes. It prints its address, and then serves RequestVote over net/rpc.
package main

import (
	"fmt"
	"log"
	"net"
	"net/rpc"
	"os"
	"sync"
)

type Voter struct {
	mutex    sync.Mutex
	votedFor string
}

// RequestVote has a race: it releases the mutex between the check and the vote.
func (voter *Voter) RequestVote(candidate string, granted *bool) error {
	voter.mutex.Lock()
	*granted = voter.votedFor == ""
	voter.mutex.Unlock()
	if !*granted {
		return nil
	}
	voter.mutex.Lock()
	voter.votedFor = candidate
	voter.mutex.Unlock()
	return os.WriteFile(os.Args[1], []byte(candidate), 0o600)
}

func main() {
	if err := rpc.Register(&Voter{}); err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())
	rpc.Accept(listener)
}
