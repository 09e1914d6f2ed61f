package client

import (
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// spinDownAfter is the idle time after which a hard disk may have stopped spinning.
const spinDownAfter = 2 * time.Minute

// spinUps knows which disks may be spinning up, so that a write does not count them as slow or failed.
type spinUps struct {
	limit time.Duration // Config.SpinUp
	start time.Time     // the start of a store uses all disks

	mu    sync.Mutex
	disks map[string]diskUse // by the id of the datanode
}

type diskUse struct {
	last    time.Time
	readyBy time.Time // zero if the disk has answered since it was idle
}

// begin records that a write to the nodes begins, and returns how long their disks may still need to spin up.
func (s *spinUps) begin(nodes []*commonpb.Node) (wait time.Duration) {
	if s.limit == 0 {
		return 0
	}
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range nodes {
		disk := s.disks[n.GetId()]
		if min(now.Sub(disk.last), now.Sub(s.start)) > spinDownAfter {
			disk.readyBy = now.Add(s.limit)
		}
		disk.last = now
		s.disks[n.GetId()] = disk
		wait = max(wait, disk.readyBy.Sub(now))
	}
	return wait
}

// answered records that the disks of the nodes are spinning.
func (s *spinUps) answered(nodes []*commonpb.Node) {
	if s.limit == 0 {
		return
	}
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range nodes {
		s.disks[n.GetId()] = diskUse{last: now}
	}
}
