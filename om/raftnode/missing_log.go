package raftnode

// If the log's whole directory is deleted or moved, writes to the open segment still succeed, but the next start will
// not find them. So they must not be acknowledged. An om with peers stops, as after any failed write. The only om
// refuses changes but keeps running, because its open files may be the last copy of the metadata.

import (
	"fmt"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

const missingLogAdvice = "the metadata server's log was deleted or moved, so it refuses changes: do not stop " +
	"the server before you have read the advice of `ozone admin status`"

// noteMissingLog is called after a write if dir no longer has the log. It returns the error for that write.
func (s *segmentFiles) noteMissingLog(dir string) error {
	if !s.isOnlyCopy {
		return fmt.Errorf("%s was deleted or moved while it was in use", dir)
	}
	// An error would end the process. Node.Propose withholds the acknowledgement instead.
	if wasReported := s.wasMissing.Swap(true); !wasReported {
		s.log.Error().Str("folder", dir).Msg(missingLogAdvice)
	}
	return nil
}

// MissingLog returns the directory of the raft log if a write has found the log missing, and the log is still not
// back. Otherwise it returns "".
func (n *Node) MissingLog() string {
	segments := n.logs.segments
	if segments == nil || !segments.wasMissing.Load() {
		return ""
	}
	dir := filepath.Join(n.cfg.Dir, "log")
	hasMetaDB, err := segments.checkDirNotReplaced(dir)
	if isBack := hasMetaDB && err == nil; isBack {
		return ""
	}
	return dir
}

// checkLogPresent returns Unavailable while the log is missing.
func (n *Node) checkLogPresent() error {
	if n.MissingLog() != "" {
		return ozerr.New(ozerr.Unavailable, missingLogAdvice)
	}
	return nil
}
