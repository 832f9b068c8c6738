// A gossipsub node of go-libp2p. It has no discovery, and dials only the neighbours that Skep gives it.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
)

const (
	dialPeriod = 20 * time.Second // The nodes connect during this time, and then publish.
	interval   = 1500 * time.Millisecond
)

var ctx = context.Background()

func main() {
	// The key comes from Skep's seed, so a node keeps its peer id when it restarts.
	key, _, _ := crypto.GenerateEd25519Key(rand.New(rand.NewSource(int64(number("SKEP_SEED")))))
	node := must(libp2p.New(
		libp2p.Identity(key),
		libp2p.ListenAddrStrings("/ip4/"+os.Getenv("SKEP_ADDRESS")+"/tcp/4001"),
		// With port reuse, the handshake fails if two nodes dial each other in the same moment.
		libp2p.Transport(tcp.NewTCPTransport, tcp.DisableReuseport()),
		libp2p.Security(noise.ID, noise.New),
		libp2p.DisableRelay(),
		libp2p.DisableMetrics(),
	))
	topic := join(node, number("D"))
	subscription := must(topic.Subscribe())

	// Tell all nodes our address. When the timeline starts, we have theirs too.
	fmt.Printf(`{"tags": {"p2p": "%s/p2p/%s"}}`+"\n", node.Addrs()[0], node.ID())
	for !exists(os.Getenv("SKEP_START")) {
		time.Sleep(time.Second)
	}
	start := must(os.Stat(os.Getenv("SKEP_START"))).ModTime()
	for _, neighbour := range neighbours() {
		go stayConnected(node, neighbour, start)
	}
	if number("SKEP_INDEX") < number("PUBLISHERS") {
		go publish(topic, start.Add(dialPeriod))
	}
	for {
		must(subscription.Next(ctx))
	}
}

// join starts gossipsub with a mesh degree. As in Ethereum, messages have no signature, and their content decides their id.
func join(node host.Host, degree int) *pubsub.Topic {
	params := pubsub.DefaultGossipSubParams()
	params.D, params.Dlo, params.Dhi = degree, degree*3/4, degree*3/2
	params.Dscore, params.Dout = degree/2, degree/4
	router := must(pubsub.NewGossipSub(ctx, node,
		pubsub.WithGossipSubParams(params),
		pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign),
		pubsub.WithNoAuthor(),
		pubsub.WithMessageIdFn(func(message *pb.Message) string { return string(message.Data) }),
		// A subscription hides the duplicates, but this function sees every copy.
		pubsub.WithAppSpecificRpcInspector(func(_ peer.ID, rpc *pubsub.RPC) error {
			for _, message := range rpc.Publish {
				report("received", string(message.Data))
			}
			return nil
		}),
	))
	return must(router.Join("news"))
}

// publish takes turns with the other publishers, so that the swarm gets one message per interval.
func publish(topic *pubsub.Topic, start time.Time) {
	for turn := number("SKEP_INDEX"); turn < number("MESSAGES"); turn += number("PUBLISHERS") {
		wait := time.Until(start.Add(time.Duration(turn) * interval))
		if wait < 0 {
			continue // This turn came before the node restarted.
		}
		time.Sleep(wait)
		id := strconv.Itoa(turn)
		report("sent", id)
		if err := topic.Publish(ctx, []byte(id)); err != nil {
			panic(err)
		}
	}
}

// report prints the line from which Skep computes reach, delay and duplicates.
func report(kind, id string) {
	fmt.Printf(`{%q: %q, "timeMs": %.3f}`+"\n", kind, id, float64(time.Now().UnixMicro())/1000)
}

func neighbours() (found []peer.AddrInfo) {
	var nodes []struct {
		Neighbours []string
		Tags       struct{ P2p string }
	}
	if err := json.Unmarshal(must(os.ReadFile(os.Getenv("SKEP_NODES"))), &nodes); err != nil {
		panic(err)
	}
	for _, other := range nodes {
		if slices.Contains(other.Neighbours, os.Getenv("SKEP_SLOT")) {
			found = append(found, *must(peer.AddrInfoFromString(other.Tags.P2p)))
		}
	}
	return found
}

// stayConnected lets the node with the lower id dial first, at a random time. All handshakes at once would stall the computer.
func stayConnected(node host.Host, neighbour peer.AddrInfo, start time.Time) {
	first := dialPeriod
	if node.ID() < neighbour.ID {
		first = time.Duration(rand.Int63n(int64(dialPeriod)))
	}
	time.Sleep(time.Until(start.Add(first)))
	for {
		node.Connect(ctx, neighbour) // This does nothing while a connection exists.
		time.Sleep(5 * time.Second)
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func number(variable string) int { return must(strconv.Atoi(os.Getenv(variable))) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
