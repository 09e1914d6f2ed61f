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

// WriteIdentity writes the identity of the directory, and the present time for JoinedAt.
func WriteIdentity(dir string, i Identity) error {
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

// ReadIdentity returns what WriteIdentity has written. It returns the zero value if the file is missing or damaged: a
// damaged file must not keep a node with damaged state from its own cluster.
func ReadIdentity(dir string) Identity {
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

// loadIdentity completes the node's identity, which consists of the cluster's id and the id of the last recovery.
//
// The identity is stored twice: in the replicated metadata table, from which the fsm has loaded it already, and in a
// local file. The file fills the gaps while the table is behind, for example on a node that has just joined.
func (n *Node) loadIdentity() {
	inFile := ReadIdentity(n.cfg.Dir)
	if inFile.Cluster != "" {
		n.fsm.cluster.CompareAndSwap(nil, inFile.Cluster) // an id from the table takes precedence
	}
	if inFile.Cluster == n.Identity().Cluster { // a recovery id has a meaning only within its cluster
		n.fsm.learnRecovery(inFile.Recovery)
	}
}

// saveIdentity writes the node's identity to the identityFile, unless the file is up to date.
func (n *Node) saveIdentity() error {
	inFile, joinedNanos := readIdentityFile(n.cfg.Dir)
	identity := n.Identity()
	if identity.Cluster == "" { // the cluster has no id yet
		return nil
	}
	// The file also says when the node joined its group. A file that lacks that is rewritten.
	if inFile == identity && joinedNanos != 0 {
		return nil
	}
	return WriteIdentity(n.cfg.Dir, identity)
}

// identitySaver returns a function that writes the node's identity to its file if it has changed. The fsm calls the
// function after each commit, before the entries count as applied, so that the identity is normally durable before the
// node acts on it. A failed write does not stop the node, and the next call tries again.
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

// checkIdentityFilesReadable returns an error if a fixable problem, such as a wrong permission, hides one of the small
// files that record the node's cluster and history. Most code treats such a file as missing, so the node would forget
// which group it belongs to.
func checkIdentityFilesReadable(dir string) error {
	for _, name := range []string{identityFile, supersededFile, originFile, refusedFile, PeersJoinedFile} {
		_, err := presence.ReadFile(filepath.Join(dir, name)) // a missing file is no error
		if errors.Is(err, syscall.EIO) {
			// A bad sector is not fixable. Refusing to start would not bring the content back, and would keep the node
			// out of its own cluster for good.
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}
