// Joins a memberlist cluster, and prints how many members it sees.
package main

import (
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
)

func main() {
	config := memberlist.DefaultLANConfig()
	config.Name = os.Getenv("SKEP_SLOT")
	config.BindAddr = os.Getenv("SKEP_ADDRESS")
	list, err := memberlist.Create(config)
	if err != nil {
		log.Fatal(err)
	}
	peers := strings.Fields(os.Getenv("SKEP_PEERS"))

	// Join can block for a long time, so it must not share a loop with the metrics.
	go func() {
		joinAll(list, peers)
		fmt.Println("joined")
		for os.Getenv("REJOIN") == "1" {
			time.Sleep(time.Second)
			joinAll(list, peers)
		}
	}()

	for range time.Tick(500 * time.Millisecond) {
		fmt.Printf(`{"metrics": {"members": %d}}`+"\n", list.NumMembers())
	}
}

// Returns when all peers are members.
func joinAll(list *memberlist.Memberlist, peers []string) {
	for list.NumMembers() < len(peers) {
		if _, err := list.Join(peers); err != nil {
			log.Print(err)
		}
		time.Sleep(time.Second)
	}
}
