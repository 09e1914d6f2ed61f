package machines

import "testing"

// No machine may have more shards of a stripe than the parity can replace, nor two on one disk.
func TestMostShards(t *testing.T) {
	for _, c := range []struct {
		disks        []int // of each machine
		parity, want int
	}{
		{[]int{1, 1, 1}, 2, 3},
		{[]int{4, 4, 4}, 2, 6},
		{[]int{4, 4, 4, 4}, 4, 16},
		{[]int{8, 2, 1}, 3, 6},
	} {
		var topology Topology
		for _, n := range c.disks {
			topology = append(topology, Machine{Folders: make([]string, n)})
		}
		if got := topology.MostShards(c.parity); got != c.want {
			t.Errorf("%v disks, parity %d: got %d shards, want %d", c.disks, c.parity, got, c.want)
		}
	}
}
