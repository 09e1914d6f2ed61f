// raft counts its batches and queues in entries, whose size clients choose. So it gets entries without their content.
// The two consumers of the content, the transport and the fsm, load it within a limit of bytes.

package raftnode

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// maxMessageBytes ends a message to a follower. The entry that passes this limit is its last.
const maxMessageBytes = 2 << 20

// logWithoutContents is raft's view of the log.
type logWithoutContents struct{ *logCache }

// GetLog returns an entry. raft itself reads memberships, so only requests are left out.
func (l logWithoutContents) GetLog(index uint64, entry *raft.Log) error {
	err := l.logCache.GetLog(index, entry)
	if entry.Type == raft.LogCommand {
		entry.Data = nil
	}
	return err
}

// withContent returns the whole entry for one that may come from logWithoutContents.
func (c *logCache) withContent(entry *raft.Log) (*raft.Log, error) {
	if entry.Type != raft.LogCommand || entry.Data != nil {
		return entry, nil
	}
	whole := new(raft.Log)
	if err := c.GetLog(entry.Index, whole); err != nil {
		return nil, err
	}
	if whole.Term != entry.Term {
		return nil, fmt.Errorf("another leader has replaced entry %d", entry.Index)
	}
	return whole, nil
}

// fillMessage gives the entries of a message their content, and cuts off those that do not fit. raft goes on after the
// last entry that it finds in the message.
func (c *logCache) fillMessage(message *raft.AppendEntriesRequest) (err error) {
	bytes := 0
	for i, entry := range message.Entries {
		if bytes >= maxMessageBytes {
			message.Entries = message.Entries[:i]
			break
		}
		if message.Entries[i], err = c.withContent(entry); err != nil {
			return err
		}
		bytes += len(message.Entries[i].Data)
	}
	return nil
}
