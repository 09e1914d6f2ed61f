package store

import (
	"fmt"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// LogID names the replica of a container, or one of its shards. The store treats both alike: to it, a shard's piece
// of a block is a block. During a conversion, a datanode can have several logs of one container.
type LogID struct {
	Container uint64
	Shard     dnpb.Shard
}

func logOf(h format.FileHeader) LogID { return LogID{h.Container, dnpb.Shard(h.Shard)} }

func (id LogID) header() format.FileHeader {
	return format.FileHeader{Container: id.Container, Shard: uint32(id.Shard)}
}

func (id LogID) String() string {
	if id.Shard == 0 {
		return fmt.Sprintf("container %d", id.Container)
	}
	return fmt.Sprintf("container %d (%v)", id.Container, id.Shard)
}

// fileName returns the name of the log's files, without a suffix.
func (id LogID) fileName() string {
	if id.Shard == 0 {
		return fmt.Sprintf("%016x", id.Container)
	}
	return fmt.Sprintf("%016x-%d-%d-%d", id.Container, id.Shard.Data(), id.Shard.Parity(), id.Shard.Number())
}

// parseLogID is the inverse of fileName.
func parseLogID(name string) (id LogID, ok bool) {
	var data, parity, number int
	_, _ = fmt.Sscanf(name, "%x-%d-%d-%d", &id.Container, &data, &parity, &number) // a replica has only the first
	id.Shard = dnpb.NewShard(data, parity, number)
	return id, id.Shard.Valid() && id.fileName() == name
}

// Values of the parameter building of logsOf and search.
const (
	withNewLogs    = true
	withoutNewLogs = false
)

// logsOf returns the ids of the logs that this datanode has for a container: its replica and any shards.
// includeUnfinished adds the logs that a repair is still creating.
func (s *Set) logsOf(container uint64, includeUnfinished bool) (ids []LogID) {
	// Logs can be looked up only by container and shard. So try every shard number seen since the start.
	for shard := range s.seenShardNumbers.Range {
		id := LogID{container, shard.(dnpb.Shard)}
		if c, _ := s.search(id, includeUnfinished); c != nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// blockRequest is a request to read or write a block.
type blockRequest interface {
	GetBlock() *commonpb.BlockID
	GetShard() uint32
}

func logFor(req blockRequest) LogID {
	return LogID{req.GetBlock().GetContainer(), dnpb.Shard(req.GetShard())}
}
