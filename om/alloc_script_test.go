package om

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv/script"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestAllocator runs the scenarios in testdata/allocator.txt. The commands are:
//
//	min N                        ozone.replication.min; only as the first command
//	nodes N                      start datanodes until there are N
//	silent NODE                  a minute passes, in which only the others send heartbeats
//	full NODE                    it reports that it has no space
//	report NODE CONTAINER BYTES  in its next heartbeats
//	allocate REPLICATION [count=20] [without=NODE] [full=NODE] [avoid=CONTAINER]
//	leased                       where the blocks of the last allocation are
//	commit BYTES                 in the first of them
//	closes CONTAINER             wait until it is closed
//	orders                       that the datanodes have received
func TestAllocator(t *testing.T) {
	script.Run(t, "testdata/allocator.txt", func(t *testing.T) script.Interpreter {
		a := &allocatorScript{t: t}
		a.cfg, a.clock = testConfig(t, t.TempDir())
		return a.run
	})
}

type allocatorScript struct {
	t      *testing.T
	cfg    Config
	clock  *clock
	server *Server
	nodes  []*fakeNode
	leases []*ompb.BlockLease
}

func (a *allocatorScript) run(command, arguments string) string {
	t, args := a.t, strings.Fields(arguments)
	if command == "min" {
		a.cfg.Blocks.MinReplicas = int(a.number(args[0]))
		return ""
	}
	if a.server == nil {
		a.server = openServer(t, a.cfg)
		t.Cleanup(func() { closeServer(t, a.server) })
	}
	switch command {
	case "nodes":
		for i := len(a.nodes); i < int(a.number(args[0])); i++ {
			a.nodes = append(a.nodes, newNode(t, a.server, fmt.Sprintf("dn%d", i+1)))
			a.nodes[i].heartbeat()
		}
	case "silent":
		a.clock.advance(time.Minute)
		a.nodes = slices.DeleteFunc(a.nodes, func(n *fakeNode) bool { return n.beat.Node.Id == args[0] })
		until(t, a.nodes, "one heartbeat of each", func() bool { return true })
	case "full":
		n := a.nodes[a.number(args[0][2:])-1]
		n.beat.Remaining = 0
		n.heartbeat()
	case "report":
		a.nodes[a.number(args[0][2:])-1].report(a.number(args[1]), dnpb.ContainerState_OPEN, a.number(args[2]))
	case "allocate":
		return a.allocate(strings.TrimPrefix(args[0], "default"), args[1:])
	case "leased":
		return a.leased()
	case "commit":
		commit(t, a.server, makeBucket(t, a.server), "key", a.leases[0], a.number(args[0]))
	case "closes":
		until(t, a.nodes, "the container is closed", func() bool {
			return containerInfo(t, a.server, a.number(args[0])).State == dnpb.ContainerState_CLOSED
		})
	case "orders":
		return a.orders()
	default:
		t.Fatalf("unknown command %s", command)
	}
	return ""
}

// allocate returns the code of the error, or the number of replicas, which must be the same for all leases.
func (a *allocatorScript) allocate(replication string, options []string) string {
	req := allocate(20, replication)
	op := req.GetAllocateBlocks()
	for _, option := range options {
		switch name, value, _ := strings.Cut(option, "="); name {
		case "count":
			op.Count = uint32(a.number(value))
		case "without":
			op.ExcludeNodes = []string{value}
		case "full":
			op.ExcludeNodes, op.ExcludesFullNodes = []string{value}, true
		case "avoid":
			op.ExcludeContainers = []uint64{a.number(value)}
		}
	}
	resp, err := a.server.Submit(testContext(a.t), req)
	if err != nil {
		return string(ozerr.CodeOf(err))
	}
	if a.leases = resp.GetLeases().GetLeases(); len(a.leases) != int(op.Count) {
		return fmt.Sprint(len(a.leases), " leases")
	}
	var kinds []string
	for _, l := range a.leases {
		kinds = append(kinds, fmt.Sprintf("%d replicas, at least %d", len(l.Replicas), l.MinReplicas))
	}
	return strings.Join(slices.Compact(kinds), "; ")
}

func (a *allocatorScript) leased() string {
	containers, nodes := map[uint64]bool{}, map[string]bool{}
	for _, l := range a.leases {
		containers[l.Id.Container] = true
		for _, n := range l.Replicas {
			nodes[n.Id] = true
		}
	}
	return fmt.Sprintf("containers %v on %v", slices.Sorted(maps.Keys(containers)), slices.Sorted(maps.Keys(nodes)))
}

func (a *allocatorScript) orders() string {
	var out []string
	for _, n := range a.nodes {
		for _, o := range n.taken {
			out = append(out, fmt.Sprint(n.beat.Node.Id, " closes ", o.GetCloseContainer().GetContainer()))
		}
	}
	return strings.Join(out, ", ")
}

func (a *allocatorScript) number(s string) uint64 {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		a.t.Fatal(err)
	}
	return n
}
