package harness

import (
	"sync"
	"testing"
)

// Clusters that run at the same time never share a port, even while their processes are down.
func TestPortsAreOfOneCluster(t *testing.T) {
	var mu sync.Mutex
	taken := map[int]bool{}
	var all sync.WaitGroup
	for range 50 {
		all.Go(func() {
			ports, release, err := TakePorts(20)
			if err != nil {
				t.Error(err)
				return
			}
			t.Cleanup(release)
			mu.Lock()
			defer mu.Unlock()
			for _, p := range ports {
				if taken[p] {
					t.Errorf("%d is given twice", p)
				}
				taken[p] = true
			}
		})
	}
	all.Wait()
}
