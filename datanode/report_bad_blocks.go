package datanode

import (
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
		s.wake()
	}
}

// badBlocks are stored blocks that were found bad and not reported to a leader yet.
type badBlocks struct {
	mu   sync.Mutex
	list map[blockKey]string
}

// add remembers a block and reports whether it is new.
func (b *badBlocks) add(id *commonpb.BlockID, why error) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	key := blockKey{id.GetContainer(), id.GetLocal()}
	if _, have := b.list[key]; have || len(b.list) >= maxBad {
		return false
	}
	if b.list == nil {
		b.list = map[blockKey]string{}
	}
	b.list[key] = oneLine(why.Error())
	return true
}

// next returns blocks for a heartbeat.
func (b *badBlocks) next() (out []*dnpb.BadBlock) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for key, why := range b.list {
		if len(out) == maxBadSent {
			break
		}
		out = append(out,
			&dnpb.BadBlock{Block: &commonpb.BlockID{Container: key.container, Local: key.local}, Reason: why})
	}
	return out
}

// remove removes blocks that a leader has received. A block that stays bad is found again.
func (b *badBlocks) remove(list []*dnpb.BadBlock) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, x := range list {
		delete(b.list, blockKey{x.GetBlock().GetContainer(), x.GetBlock().GetLocal()})
	}
}

// oneLine shortens text for a report. The result is valid UTF-8, or no heartbeat with it could be sent.
func oneLine(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	return strings.ToValidUTF8(text[:min(len(text), 300)], "?")
}
