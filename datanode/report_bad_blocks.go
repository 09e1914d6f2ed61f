package datanode

import (
	"maps"
	"strings"
	"sync"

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
	s.metrics.bad.Inc()
	if s.bad.add(id, why) {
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

// markDelivered notes that the leader of a term has received a heartbeat with these blocks.
func (b *badBlocks) markDelivered(list []*dnpb.BadBlock, term uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if term != b.term || b.reported == nil {
		maps.Copy(b.unreported, b.reported) // a new leader must be told what the old one knew
		b.reported = map[blockKey]string{}
		b.term = term
	}
	for _, x := range list {
		key := blockKey{x.GetBlock().GetContainer(), x.GetBlock().GetLocal()}
		delete(b.unreported, key)
		// Blocks are kept for the next leader. The id 0 stands for an incomplete replica, which the comparison with
		// om's lists reports again by itself.
		isWholeReplica := key.local == 0
		if !isWholeReplica && len(b.reported) < maxBad {
			b.reported[key] = x.Reason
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
	text = strings.Join(strings.Fields(text), " ")
	return strings.ToValidUTF8(text[:min(len(text), 300)], "?")
}
