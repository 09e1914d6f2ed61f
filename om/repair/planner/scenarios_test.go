package planner_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv/script"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The commands are these. Sizes are in MiB, and a disk is called by its machine and its number there, as in a2.
//
//	add MACHINE:SIZE...  adds disks
//	scheme NAME          sets the scheme of all buckets; the default is auto
//	fill PERCENT         uploads until a disk is that full
//	kill DISK            the disk fails; "revive" brings it back
//	remove DISK          an operator removes the disk
//	grow DISK SIZE       gives a disk that much more space
//	balance              starts the balancer
//	young                the containers are too young for a conversion, until "old"
//	plan                 prints the steps of the next round
//	round                does one round, before the end of any grace period
//	settle               does rounds until nothing is left to do, and prints the health
//	use                  prints how full the disks are
//	space                prints the usable space
func TestScenarios(t *testing.T) {
	script.Run(t, "testdata/*.txt", func(t *testing.T) script.Interpreter {
		s := &store{T: t, random: rand.New(rand.NewPCG(1, 1)), scheme: ompb.SchemeAuto}
		return s.run
	})
}

func (s *store) run(command, arguments string) string {
	args := strings.Fields(arguments)
	switch command {
	case "add":
		for _, arg := range args {
			machine, size, _ := strings.Cut(arg, ":")
			s.add(machine, s.number(size)<<20)
		}
		return ""
	case "scheme":
		s.scheme = arguments
	case "fill":
		isFull := func(d *disk) bool { return d.takesData() && 100*d.used >= s.number(arguments)*d.capacity }
		s.upload(func() bool { return slices.ContainsFunc(s.disks, isFull) })
	case "kill", "revive":
		s.disk(arguments).dead = command == "kill"
	case "remove":
		s.disk(arguments).state = ompb.Decommissioning
	case "grow":
		s.disk(args[0]).capacity += s.number(args[1]) << 20
	case "balance":
		s.balances = true
	case "young", "old":
		s.isYoung = command == "young"
	case "round":
		s.round(false)
	default:
		return s.show(command)
	}
	s.note("%s %s", command, arguments)
	return ""
}

func (s *store) show(command string) string {
	switch command {
	case "plan":
		var steps []string
		for _, step := range s.plan(false) {
			steps = append(steps, fmt.Sprintf("%v %d to %s", step.Kind, step.Container, step.Node))
		}
		return strings.Join(steps, ", ")
	case "settle":
		s.settle()
		return s.health()
	case "use":
		return s.use()
	case "space":
		usable := s.usable()
		return fmt.Sprintf("%d of %d, near full: %t", usable.Free>>20, usable.Capacity>>20, usable.NearFull())
	}
	s.Fatalf("unknown command %q", command)
	return ""
}

func (s *store) number(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		s.Fatal(err)
	}
	return n
}

// use returns how full the disks in service are.
func (s *store) use() string {
	var parts []string
	for _, d := range s.disks {
		if d.takesData() {
			parts = append(parts, fmt.Sprintf("%s %d%%", d.id, 100*d.used/d.capacity))
		}
	}
	return strings.Join(parts, ", ")
}

// isComplete reports whether a container has all its replicas or shards on disks that stay.
func (s *store) isComplete(c *container) bool {
	staying := slices.DeleteFunc(slices.Clone(c.nodes), func(id string) bool { return !s.disk(id).takesData() })
	if c.scheme.Shards() > 0 {
		return len(staying) == c.scheme.Shards()
	}
	return len(staying) >= s.policy(nil).Replicas
}

// dependsOnOneMachine reports whether there are several machines, and the loss of one would destroy a container.
func (s *store) dependsOnOneMachine(c *container) bool {
	perMachine := map[string]int{}
	for _, id := range c.nodes {
		perMachine[s.disk(id).machine]++
	}
	most := slices.Max(slices.Collect(maps.Values(perMachine)))
	hasSeveral := fleet.ReplicaTolerance(fleet.Domains(s.staying(false))).Machines > 0
	return hasSeveral && len(c.nodes)-most < max(c.scheme.Data, 1)
}

// health counts the containers by their scheme and condition, and says what the status would name as missing.
func (s *store) health() string {
	counts := map[string]int{}
	for _, c := range s.containers {
		switch scheme := strings.TrimSuffix(c.scheme.String(), "-1024k"); {
		case !s.isComplete(c):
			counts[fmt.Sprintf("%s incomplete with %d to spare", scheme, s.spare(c))]++
		case s.dependsOnOneMachine(c):
			counts[scheme+" on one machine"]++
		default:
			counts[scheme]++
		}
	}
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[kind], kind))
	}
	for _, short := range s.forecast.Shortfalls {
		parts = append(parts, fmt.Sprintf("%s lacks %d", short.Node, short.Bytes>>20+1))
	}
	return strings.Join(parts, ", ")
}
