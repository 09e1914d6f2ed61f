package standalone

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// datanodeConfig returns the configuration of the datanode with the given number, counted from 1, in folder. It
// combines the user's settings with extraSettings, to which it adds entries of its own.
func (c *Cluster) datanodeConfig(folder string, number int, extraSettings map[string]string) (datanode.Config, error) {
	dir := filepath.Join(folder, datanodeName(number))
	extraSettings["hdds.datanode.dir"] = dir
	extraSettings["hdds.datanode.http-address"] = "" // no web server: the gateway shows the datanode's metrics
	settings, err := c.settings(folder, extraSettings)
	if err != nil {
		return datanode.Config{}, err
	}
	cfg, err := datanode.FromConf(settings)
	if err != nil {
		return datanode.Config{}, err
	}
	cfg.Dirs = []string{dir} // FromConf splits the setting at commas, which would break a path that contains one

	cfg.SharesParent = true
	cfg.Network = c.opts.Host.Network
	cfg.Files = c.opts.Host.Files
	cfg.BootID = c.opts.Host.BootID
	cfg.Address = c.anyPortAddress()
	cfg.Leader = c.om
	cfg.Nodes = c.nodes

	// The datanodes of this process share one memory budget. A store has either several folders with a datanode each,
	// or a single folder with opts.Datanodes of them.
	datanodeCount := max(len(c.Folders()), c.opts.Datanodes)
	cfg.Memory = c.memory.Budget.Datanode(datanodeCount)
	return cfg, nil
}

// openDatanode starts a datanode, which the servers of this process then call directly. name is for logs and metrics.
func (c *Cluster) openDatanode(cfg datanode.Config, name string) (*datanode.Server, error) {
	// If the folder is marked as a copy of a store, the gateway must later turn off backup and replication.
	if err := c.detectCopiedFolder(cfg.Dirs[0]); err != nil {
		return nil, err
	}
	d, err := datanode.Open(cfg, c.om.heartbeats, c.log(name))
	if err == nil {
		c.nodes.byID.Store(d.ID(), namedNode{d, name})
	}
	return d, err
}

// closeDatanode stops a datanode. Calls to it fail from then on.
func (c *Cluster) closeDatanode(d *datanode.Server) error {
	if n, ok := c.nodes.byID.Load(d.ID()); ok && n.(namedNode).Server == d { // it may run in another folder by now
		c.nodes.byID.CompareAndDelete(d.ID(), n)
	}
	return d.Close()
}

// datanodeName returns the name of datanode number i, counted from 1.
func datanodeName(i int) string { return fmt.Sprintf("datanode-%d", i) }

// numDatanodesToStart returns the number of datanodes to start in dir: at least want, and all existing ones.
func (c *Cluster) numDatanodesToStart(dir string, want int) (int, error) {
	n := 0
	for ; n < maxDatanodes; n++ {
		if _, err := os.Stat(filepath.Join(dir, datanodeName(n+1))); errors.Is(err, os.ErrNotExist) {
			break
		} else if err != nil {
			return 0, err
		}
	}
	if n > want {
		c.opts.Log.Info().Int("asked", want).Int("existing", n).
			Msg("starting all existing datanodes, because they have data")
	}
	return max(n, want), nil
}

// awaitDatanodeHeartbeats polls om until it lists all of the cluster's running datanodes as healthy, which shows that
// their heartbeats have arrived. It gives up after startTimeout, or when a server fails.
func (c *Cluster) awaitDatanodeHeartbeats(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		list, listErr := c.client.ListNodes(ctx) // a failure is retried, and reported only when ctx ends
		healthy := 0
		n := c.Datanodes()
		for _, node := range list {
			if _, runs := c.nodes.byID.Load(node.ID); runs && node.Health == "HEALTHY" {
				healthy++
			}
		}
		if healthy >= n {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("%d of %d datanodes are healthy", healthy, n), listErr)
		case err := <-c.failed:
			return err
		case <-time.After(2 * time.Millisecond): // om has no notification for this
		}
	}
}

// nodes finds the datanodes of this process by id. It implements client.Nodes.
type nodes struct {
	byID      sync.Map                      // namedNode
	backup    atomic.Pointer[client.Blocks] // ompb.BackupNode
	elsewhere client.Nodes                  // finds all others
}

type namedNode struct {
	*datanode.Server
	name string
}

func (n *nodes) all() (list []namedNode) {
	for _, node := range n.byID.Range {
		list = append(list, node.(namedNode))
	}
	return list
}

// Node returns the means to read and write the blocks of a datanode. A datanode in this process is called directly,
// without the network.
func (n *nodes) Node(node *commonpb.Node) client.Blocks {
	if local, ok := n.byID.Load(node.GetId()); ok {
		return local.(namedNode).Server
	}
	// While a store is being restored, its backup poses as a datanode with a reserved id.
	if backup := n.backup.Load(); backup != nil && node.GetId() == ompb.BackupNode {
		return *backup
	}
	// In a cluster, this is a client for another machine. On a single server, it is a stub whose calls all fail.
	return n.elsewhere.Node(node)
}

// nowhere implements client.Nodes for a store without other machines.
type nowhere struct{}

func (nowhere) Node(node *commonpb.Node) client.Blocks { return missing(node.GetId()) }

// missing is a datanode that om knows but that does not run in this process, for example
// because its directory was removed.
type missing string

func (id missing) err() error {
	return ozerr.New(ozerr.Unavailable, "datanode %s does not run in this process", string(id))
}

func (id missing) Write(context.Context, *dnpb.WriteRequest, []byte) error { return id.err() }

func (id missing) Read(context.Context, *dnpb.ReadRequest, []byte) (*dnpb.ReadResponse, []byte, error) {
	return nil, nil, id.err()
}

func (id missing) ListBlocks(context.Context, *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error) {
	return nil, id.err()
}
