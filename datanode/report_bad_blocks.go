package datanode

import (
	"maps"
	"strings"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/shorttext"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

const (
	maxBad     = 10_000 // remembered; the next pass finds the others again
	maxBadSent = 1000   // in one heartbeat
)

type blockKey struct{ container, local uint64 }

// badBlock reports a bad block to om soon.
func (s *Server) badBlock(id *commonpb.BlockID, why error) {
	s.metrics.badBlocks.Inc()
	if s.badBlocks.add(id, why) {
		s.heartbeatSoon()
	}
}

// badBlocks are stored blocks that were found bad and have not been repaired. Each leader is told of them once,
// because it must not count on their replicas.
type badBlocks struct {
	mu         sync.Mutex
	unreported map[blockKey]string // the reasons of those that have to be reported
	reported   map[blockKey]string // of those that the leader knows
	term       uint64              // of that leader
}

// add queues a bad block for the next heartbeat. It returns false if the block is queued already, or the queue is full.
func (b *badBlocks) add(id *commonpb.BlockID, why error) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	key := blockKey{id.GetContainer(), id.GetLocal()}
	if _, have := b.unreported[key]; have || len(b.unreported) >= maxBad {
		return false
	}
	if b.unreported == nil {
		b.unreported = map[blockKey]string{}
	}
	b.unreported[key] = oneLine(why.Error())
	return true
}

// next returns blocks for a heartbeat.
func (b *badBlocks) next() (out []*dnpb.BadBlock) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for key, why := range b.unreported {
		if len(out) == maxBadSent {
			break
		}
		out = append(out,
			&dnpb.BadBlock{Block: &commonpb.BlockID{Container: key.container, Local: key.local}, Reason: why})
	}
	return out
}

// markDelivered records that the leader of the given term has received a heartbeat with these bad blocks. The blocks
// move from b.unreported to b.reported, where they are kept in case the leader changes.
func (b *badBlocks) markDelivered(delivered []*dnpb.BadBlock, term uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()

	isNewLeader := term != b.term || b.reported == nil
	if isNewLeader {
		maps.Copy(b.unreported, b.reported) // the new leader must be told what the old one knew
		b.reported = map[blockKey]string{}
		b.term = term
	}

	for _, bad := range delivered {
		key := blockKey{bad.GetBlock().GetContainer(), bad.GetBlock().GetLocal()}
		delete(b.unreported, key)
		if key.local == 0 {
			// This is not a real block, but a notice that the replica is incomplete. There is no need to keep it:
			// comparison.handleResponse repeats such notices for each new leader.
			continue
		}
		if len(b.reported) < maxBad {
			b.reported[key] = bad.Reason
		}
	}
}

// repaired forgets blocks that are good again.
func (b *badBlocks) repaired(container uint64, locals []uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, local := range locals {
		delete(b.reported, blockKey{container, local})
	}
}

// oneLine shortens text for a report. The result is valid UTF-8, or no heartbeat with it could be sent.
func oneLine(text string) string {
	return shorttext.Cut(strings.Join(strings.Fields(text), " "), 300, "")
}
