package growth

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// join has the measurements of an om with an empty directory that catches up while clients write.
type join struct {
	snapshots int           // raft snapshots that it has installed
	took      time.Duration // until it could vote
	cpu       time.Duration // its processor time until then, including the entries that were written meanwhile
	rate      float64       // of the clients' PUTs
}

// measure gives a copy of a store's om a second om. The programs must be in the folder bin.
func (j *join) measure(ctx context.Context, bin, store string) error {
	dir := store + ".cluster"
	defer os.RemoveAll(dir)
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755), copyStore(ctx, store+"/om", dir+"/om1"),
		copyStore(ctx, store+"/datanode-1", dir+"/datanode0")); err != nil {
		return err
	}
	// An om serves nothing until a datanode has reported. Backups by that datanode would disturb the measurement.
	c, err := harness.New(harness.Options{Kind: harness.Separate, Bin: bin, Dir: dir, OMs: 2, Datanodes: 1,
		Conf: map[string]string{"mini.datanode.om.backup.interval": "0s"}})
	if err != nil {
		return err
	}
	defer c.Close()
	second := c.OMs[1]
	second.Args = append(second.Args, "-D", "mini.log.level=debug") // for raft's messages
	// A gateway that knew both oms would wait for the second.
	c.S3G.Args = append(c.S3G.Args, "-D", "ozone.om.nodes."+harness.Service+"=om1")
	if err := errors.Join(c.OM.Start(), c.Datanodes[0].Start(), c.S3G.Start()); err != nil {
		return err
	}
	load := meter.NewLoad(c.Endpoint+"/"+bucket+"/", 32)
	put := func(context.Context, int64) error { return load.Put(ctx, fmt.Sprintf("%x/joined", rand.Uint64()), nil) }
	if err := await(ctx, "the first om", time.Second/4, func() (bool, error) { return put(ctx, 0) == nil, nil }); err != nil {
		return err
	}
	began, rates := time.Now(), []float64{}
	if err := second.Start(); err != nil {
		return err
	}
	err = await(ctx, "the second om", time.Millisecond, func() (bool, error) {
		rate, failed := load.Rate(ctx, time.Second/2, put)
		rates = append(rates, rate)
		voters, err := metric(c.OM.HTTP, "ozone_om_peers")
		return voters == 2, errors.Join(failed, err)
	})
	if err != nil {
		return err
	}
	j.took, j.rate, j.snapshots = time.Since(began), meter.Median(rates), strings.Count(second.Log(),
		"Installed remote snapshot")
	j.cpu, err = processorTime(second.PID())
	return err
}
