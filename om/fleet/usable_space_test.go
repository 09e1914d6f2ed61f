package fleet

import (
	"slices"
	"strconv"
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestUsableSpace(t *testing.T) {
	const minFree = 10
	rs42 := ompb.Scheme{Data: 4, Parity: 2}
	for name, c := range map[string]struct {
		scheme           ompb.Scheme
		fileSystems      uint64
		remaining, wants uint64
	}{
		"copies":                 {fileSystems: 6, remaining: 610, wants: 1200},
		"shards":                 {scheme: rs42, fileSystems: 6, remaining: 610, wants: 2400},
		"shards on one disk":     {scheme: rs42, fileSystems: 1, remaining: 610, wants: 400},
		"too full for any block": {scheme: rs42, fileSystems: 6, remaining: 9},
	} {
		var nodes []Status
		for i := range uint64(6) {
			nodes = append(nodes, Status{ID: strconv.FormatUint(i, 10), BootID: "one", Capacity: 1200,
				Remaining: c.remaining, Disks: []*dnpb.Disk{{Device: 1 + i%c.fileSystems}}})
		}
		if got := new(Estimator).Usable(Policy{Scheme: c.scheme, Replicas: 3}, nil, nodes, minFree).Free; got > c.wants || got < c.wants*97/100 {
			t.Errorf("%s: space for %d bytes, want %d", name, got, c.wants)
		}
	}
}

func TestDiskThatDoesNotRespondIsNotFull(t *testing.T) {
	for reason, want := range map[string]bool{"": false, dnpb.NoInodes: false, "disk /d1 does not answer": true} {
		if got := AllFailed([]*dnpb.Disk{{Failed: true}, {Reason: reason}}); got != want {
			t.Errorf("with the reason %q, AllFailed is %t", reason, got)
		}
	}
}

// The oracle is the placement itself, which stores objects until they would depend on one machine.
func TestUsableSpaceOnUnequalMachinesIsWhatPlacementCanUse(t *testing.T) {
	for _, machines := range []string{"abc", "aabbcc", "aabc", "aaaabc", "aaaaaaaabc", "aaaabbc", "abbbbcccc",
		"aaaaaaaaabcd", "aabbccdd", "aaaabbbbcd", "aaaaaabcdef"} {
		var nodes []Status
		var disks []Candidate
		for i, machine := range machines {
			n := Status{ID: strconv.Itoa(i), Node: &commonpb.Node{Host: string(machine)}, Capacity: 600, Remaining: 600}
			nodes, disks = append(nodes, n), append(disks, Candidate{ID: n.ID, Domain: DomainOf(n.Node), Remaining: n.Remaining})
		}
		scheme := AutoScheme(disks)
		policy := Policy{Scheme: scheme, Replicas: 3, AcrossMachines: true}
		cluster := slices.Clone(disks)
		promised := new(Estimator).Usable(policy, cluster, nodes, 0).Free
		stored := placeUntilFull(disks, scheme)
		if promised > stored*11/10 || promised < stored*9/10 {
			t.Errorf("%s: space for %d bytes, but %d fit", machines, promised, stored)
		}
		for i := range nodes {
			nodes[i].Remaining = disks[i].Remaining
		}
		if left := new(Estimator).Usable(policy, cluster, nodes, 0).Free; left > 0 {
			t.Errorf("%s: space for %d bytes in a full store", machines, left)
		}
	}
}

// placeUntilFull takes shards of one byte from the space of the disks, and returns the bytes of data.
func placeUntilFull(disks []Candidate, wanted ompb.Scheme) (stored uint64) {
	replicas := ompb.Scheme{Data: 1, Parity: 2}
	tolerance := ToleranceOf(BestDomains(disks, wanted), wanted.Parity)
	for {
		withSpace := slices.DeleteFunc(slices.Clone(disks), func(d Candidate) bool { return d.Remaining == 0 })
		scheme := Widest(withSpace, wanted, tolerance)
		if scheme.Data == 0 {
			scheme = Widest(withSpace, replicas, Tolerance{Machines: 1})
		}
		if scheme.Data == 0 {
			return stored
		}
		for _, chosen := range SpreadOverEmptiest(withSpace, scheme) {
			disks[slices.Index(disks, chosen)].Remaining--
		}
		stored += uint64(scheme.Data)
	}
}

func TestEstimateFollowsTheDisks(t *testing.T) {
	var e Estimator
	for _, remaining := range []uint64{1 << 20, 1 << 19, 1 << 20, 1, 0} {
		nodes := []Status{{ID: "a", Capacity: 1 << 20, Remaining: remaining}}
		if got := e.Usable(Policy{Replicas: 1}, nil, nodes, 0).Free; got != remaining {
			t.Errorf("got %d usable bytes, want %d", got, remaining)
		}
	}
}

func BenchmarkFill(b *testing.B) {
	for _, count := range []int{6, 60, 600} {
		var disks []Candidate
		for i := range count {
			machine := FailureDomain{Machine: strconv.Itoa(i / 6)}
			disks = append(disks, Candidate{strconv.Itoa(i), machine, uint64(1+i%5) << 40, 5 << 40})
		}
		b.Run(strconv.Itoa(count), func(b *testing.B) {
			for b.Loop() {
				Policy{Scheme: AutoScheme(disks), Replicas: 3}.Fill(disks, disks)
			}
		})
	}
}
