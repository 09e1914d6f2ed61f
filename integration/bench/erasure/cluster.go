package erasure

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// cluster is a running cluster and its administrator.
type cluster struct {
	*harness.Store
	raw  *omclient.Client
	om   *client.Client
	keys map[int][]string // of the objects in each bucket, by size
}

func launch(ctx context.Context, bin string, datanodes int) (*cluster, error) {
	bin, err := filepath.Abs(bin)
	if err != nil {
		return nil, err
	}
	c := &cluster{}
	c.Store, err = harness.Launch(ctx, harness.Options{Kind: harness.Separate, Bin: bin, Datanodes: datanodes,
		Conf: map[string]string{
			"mini.om.encoding.after": "0s", "mini.om.encoding.min.size": "0", "mini.datanode.copy.bytes.per.second": "0",
			"hdds.heartbeat.interval": "50ms", "hdds.scm.replication.thread.interval": "50ms",
			"mini.om.replication.settle": "0s", "ozone.om.block.deleting.grace": "1s",
			"ozone.scm.stale.node.interval": "2s", "ozone.scm.dead.node.interval": "3s",
		}})
	if err != nil {
		return nil, err
	}
	if c.raw, err = omclient.New(c.OMAddresses, omclient.Options{}); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	c.om = client.New(c.raw, dnclient.NewPool(dnclient.Options{}), client.DefaultConfig())
	return c, nil
}

func (c *cluster) stop() {
	_, _ = c.om.Close(), c.raw.Close() // the results are printed
	_ = c.Close()
}

// await waits until the report about containers is as wanted.
func (c *cluster) await(ctx context.Context, done func(client.ReplicationReport) bool) error {
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	for ticks.Sleep(ctx, 10*time.Millisecond) {
		if r, err := c.om.Replication(ctx); err != nil || done(r) {
			return err
		}
	}
	return ctx.Err()
}

// repair starts the replication manager, and waits until the report is as wanted.
func (c *cluster) repair(ctx context.Context, done func(client.ReplicationReport) bool) error {
	if err := c.om.RunReplication(ctx, true); err != nil {
		return err
	}
	return c.await(ctx, done)
}

// replaceDatanode kills a datanode of the largest container. It returns the size of its containers, and how long
// others work to replace it. Then it starts the datanode again.
func (c *cluster) replaceDatanode(ctx context.Context) (bytes uint64, took time.Duration, err error) {
	containers, _, err := c.om.ListContainers(ctx, 0, 0)
	if err != nil {
		return 0, 0, err
	}
	id := slices.MaxFunc(containers, func(a, b *ompb.ContainerInfo) int { return int(a.UsedBytes - b.UsedBytes) }).Nodes[0]
	for _, container := range containers {
		if slices.Contains(container.Nodes, id) {
			bytes += container.UsedBytes
		}
	}
	victim, err := c.process(ctx, id)
	if err = errors.Join(err, c.om.RunReplication(ctx, false)); err != nil {
		return 0, 0, err
	}
	victim.Kill()
	lacking := func(r client.ReplicationReport) bool { return r.ByHealth["UNDER_REPLICATED"] > 0 }
	if err := c.await(ctx, lacking); err != nil {
		return 0, 0, err
	}
	began := time.Now()
	if err := c.repair(ctx, func(r client.ReplicationReport) bool { return !lacking(r) }); err != nil {
		return 0, 0, err
	}
	took, err = c.workTime(began)
	return bytes, took, errors.Join(err, c.restart(ctx, victim))
}

func (c *cluster) restart(ctx context.Context, p *harness.Process) error {
	if err := p.Start(); err != nil {
		return err
	}
	return p.WaitReady(ctx)
}

// process returns the process of a datanode.
func (c *cluster) process(ctx context.Context, id string) (*harness.Process, error) {
	nodes, err := c.om.ListNodes(ctx)
	for _, n := range nodes {
		for _, p := range c.Datanodes {
			if n.ID == id && n.HTTPAddress == p.HTTP {
				return p, nil
			}
		}
	}
	return nil, errors.Join(err, fmt.Errorf("no process is datanode %s", id))
}

// spaceOfShards returns the size of all files of encoded containers.
func (c *cluster) spaceOfShards() (bytes int64, err error) {
	paths, err := filepath.Glob(filepath.Join(c.Dir, "*", "containers", "*-*"))
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return 0, err
		}
		bytes += info.Size()
	}
	return bytes, err
}
