package raftnode

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// clusterFile in a node's directory contains the id of its cluster. The state contains the id too, but it may be
// empty or damaged, and even then the node must not join another cluster.
const clusterFile = "cluster"

// NoteCluster writes the id of the cluster that the directory belongs to.
func NoteCluster(dir, id string) error {
	return atomicfile.ReplaceFile(filepath.Join(dir, clusterFile), []byte(crc32c.FormatLine(id)), atomicfile.Sync)
}

// NotedCluster returns the id that NoteCluster has written, "" if the file is missing or damaged: a
// damaged file must not keep a node with damaged state from its own cluster.
func NotedCluster(dir string) string {
	note, _ := os.ReadFile(filepath.Join(dir, clusterFile))
	if id, ok := crc32c.ParseLine(string(note)); ok {
		return id
	}
	return ""
}

// Cluster returns the id of the cluster that this node belongs to, "" while the cluster has none.
func (n *Node) Cluster() string {
	id, _ := n.fsm.cluster.Load().(string)
	return id
}

// rememberCluster uses the id in the file while the table has none, as after joining a group.
func (n *Node) rememberCluster() {
	if id := NotedCluster(n.cfg.Dir); id != "" {
		n.fsm.cluster.CompareAndSwap(nil, id)
	}
}

// forgetCluster removes the file before this node starts a new cluster.
func (n *Node) forgetCluster() error {
	if err := os.Remove(filepath.Join(n.cfg.Dir, clusterFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// noteCluster writes the id of the cluster if it is known and not in the file.
func (n *Node) noteCluster() error {
	if id := n.Cluster(); id != "" && id != NotedCluster(n.cfg.Dir) {
		return NoteCluster(n.cfg.Dir, id)
	}
	return nil
}
