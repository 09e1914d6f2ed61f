package raftnode

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
)

// Identity names one history of the metadata. Raft compares logs only by index and term, so it would overwrite the log
// of one history with that of another. Therefore nodes exchange entries only if their identities are equal.
//
// A recovery or restore may drop acknowledged changes, so it begins a new history with a new identity, as in etcd.
type Identity struct {
	Cluster  string // id of the cluster, "" until its first leader has named it
	Recovery uint64 // time of the last recovery or restore in microseconds since 1970, 0 if there was none
}

func (i Identity) String() string {
	if i.Recovery == 0 {
		return i.Cluster
	}
	return fmt.Sprintf("%s (recovered %s)", i.Cluster, time.UnixMicro(int64(i.Recovery)).UTC().Format(time.RFC3339))
}

// identityFile in a node's directory contains its Identity. The state contains it too, but a state may be empty or
// damaged, or still catching up with the recovery. Even then the node must not join another history.
const identityFile = "cluster"

// NoteIdentity writes the identity of the directory, and the present time for JoinedAt.
func NoteIdentity(dir string, i Identity) error {
	line := crc32c.FormatLine(fmt.Sprintf("%s %d %d", i.Cluster, i.Recovery, time.Now().UnixNano()))
	return atomicfile.ReplaceFile(filepath.Join(dir, identityFile), []byte(line), atomicfile.Sync)
}

// readIdentityFile returns the fields of the identityFile, and zero for those that it lacks.
func readIdentityFile(dir string) (i Identity, joinedNanos int64) {
	note, _ := os.ReadFile(filepath.Join(dir, identityFile))
	if line, ok := crc32c.ParseLine(string(note)); ok {
		_, _ = fmt.Sscan(line, &i.Cluster, &i.Recovery, &joinedNanos) // the checksum vouches for the line
	}
	return i, joinedNanos
}

// NotedIdentity returns what NoteIdentity has written. It returns the zero value if the file is missing or damaged: a
// damaged file must not keep a node with damaged state from its own cluster.
func NotedIdentity(dir string) Identity {
	identity, _ := readIdentityFile(dir)
	return identity
}

// JoinedAt returns when the node in a directory last joined its group or was recovered, by the clock of this machine.
// A copy of the directory has the same time. The time is zero if the directory has never been part of a group.
func JoinedAt(dir string) time.Time {
	if _, nanos := readIdentityFile(dir); nanos != 0 {
		return time.Unix(0, nanos)
	}
	if info, err := os.Stat(filepath.Join(dir, identityFile)); err == nil { // damaged, or of an earlier version
		return info.ModTime()
	}
	return time.Time{}
}

// ForgetIdentity removes the identityFile, so that a directory without state can start or join any cluster.
func ForgetIdentity(dir string) error {
	if err := os.Remove(filepath.Join(dir, identityFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Identity returns the identity of this node.
func (n *Node) Identity() Identity {
	cluster, _ := n.fsm.cluster.Load().(string)
	return Identity{Cluster: cluster, Recovery: n.fsm.recovery.Load()}
}

// loadIdentity takes the identity from the identityFile if the table does not have it yet, as
// happens after the node has joined a group.
func (n *Node) loadIdentity() {
	noted := NotedIdentity(n.cfg.Dir)
	if noted.Cluster != "" {
		n.fsm.cluster.CompareAndSwap(nil, noted.Cluster)
	}
	if noted.Cluster == n.Identity().Cluster {
		n.fsm.learnRecovery(noted.Recovery)
	}
}

// saveIdentity writes the identity if it is known and not yet in the identityFile with a time.
func (n *Node) saveIdentity() error {
	noted, joinedNanos := readIdentityFile(n.cfg.Dir)
	identity := n.Identity()
	isNoted := identity == noted && joinedNanos != 0
	if identity.Cluster != "" && !isNoted {
		return NoteIdentity(n.cfg.Dir, identity)
	}
	return nil
}

// identitySaver returns the function for fsm.advanced, which saves the node's identity whenever it has changed. The
// function runs before an entry counts as applied. So no crash can make the node forget an identity that it has acted
// on.
func (n *Node) identitySaver() func() {
	var saved Identity
	return func() {
		identity := n.Identity()
		if identity == saved {
			return
		}
		if err := n.saveIdentity(); err != nil {
			n.log.Warn().Err(err).Msg("could not write the cluster's id, will retry")
			return
		}
		saved = identity
	}
}

// PeersJoinedFile is the note that om/membership keeps in the directory of a node.
const PeersJoinedFile = "peers-joined"

// checkNotesReadable returns an error if a file that keeps the node out of the wrong group exists, but cannot be read.
// A bad sector is damage, which the readers of these files treat like a wrong checksum.
func checkNotesReadable(dir string) error {
	for _, name := range []string{identityFile, supersededFile, originFile, refusedFile, PeersJoinedFile} {
		if _, err := presence.ReadFile(filepath.Join(dir, name)); err != nil && !errors.Is(err, syscall.EIO) {
			return err
		}
	}
	return nil
}
