package standalone

import (
	"fmt"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

// startOM opens om in this process, and makes it available to the other servers. At the first start, it also creates
// the key file for server-side encryption, unless the user has configured such keys.
func (f *oneFolder) startOM() error {
	c := f.c
	cfg, err := f.omConfig()
	if err != nil {
		return err
	}
	if cfg.SSEKeyFile != "" {
		if err := sse.CreateKeyFile(cfg.SSEKeyFile); err != nil { // keeps an existing file
			return err
		}
	}
	open := om.Open
	if c.opts.Ephemeral {
		open = om.OpenEphemeral
	}
	if f.om, err = open(cfg, c.log("om")); err != nil {
		return err
	}

	// The gateway and the datanodes use om through c.om, which hides whether om runs in this process.
	c.om = metadata{
		Submitter:  f.om,
		heartbeats: []datanode.OM{f.om},
		address:    f.om.RPCAddr(),
		pages:      f.om.HTTPAddr,
		metrics:    withServerLabel("om", f.om.Metrics()),
	}
	f.omRuns.Store(true)
	f.watch("om", f.om.Failed())
	c.onClose(f.stopOM)
	return nil
}

// omConfig returns the configuration of the om of a store in one folder.
func (f *oneFolder) omConfig() (om.Config, error) {
	c := f.c
	dir := c.DataDir()
	noExtraSettings := map[string]string{}
	settings, err := c.omSettings(filepath.Join(dir, "om"), dir, noExtraSettings)
	if err != nil {
		return om.Config{}, err
	}
	cfg, err := c.opts.Host.OMConfig(settings)
	if err != nil {
		return om.Config{}, err
	}

	cfg.Fatal = f.omFailed
	cfg.WallClock = c.opts.WallClock
	// The first datanode keeps backups of the metadata. om points the operator to them if its own files are damaged.
	cfg.Backups = filepath.Join(dir, datanodeName(1), "om-backup")
	cfg.SSEKeyFile = c.sseKeyIn(dir)
	return cfg, nil
}

func (f *oneFolder) stopOM() error {
	close(f.ending)
	f.watches.Wait()
	return f.om.Close()
}

// startDatanodes starts the configured number of datanodes in the store's folder. If an earlier run had more, it starts
// those too, because they hold data.
func (f *oneFolder) startDatanodes() error {
	c := f.c
	n, err := c.numDatanodesToStart(c.DataDir(), c.opts.Datanodes)
	if err != nil {
		return err
	}
	settings := map[string]string{"hdds.heartbeat.interval": "1s"} // frequent, because om is in the same process
	if c.opts.Ephemeral {
		const never = "0s" // a throwaway store needs no backups of om's metadata
		settings["mini.datanode.om.backup.interval"] = never
	}
	for i := 1; i <= n; i++ {
		cfg, err := c.datanodeConfig(c.DataDir(), i, settings)
		if err != nil {
			return err
		}
		d, err := c.openDatanode(cfg, datanodeName(i))
		if err != nil {
			return err
		}
		f.watch(datanodeName(i), d.Failed())
		c.onClose(d.Close)
	}
	return nil
}

// openClient creates the client through which the gateway uses om and the datanodes, which all run in this process.
func (f *oneFolder) openClient() {
	cfg := client.DefaultConfig()
	// Requests to om are function calls, and need no protection against being delivered twice.
	cfg.LocalOM = true
	// om and the gateway stop together, so a restarted om need not wait for the old gateway's leases to expire.
	cfg.OwnsOM = true
	// Requests do not time out while om's disk is slow but making progress.
	cfg.OMProgress = f.om.SlowProgress

	f.c.openClient(cfg)
	f.c.onClose(f.c.client.Close)
}

// omFailed is om's Config.Fatal. It blocks until om is being closed, because om must not write
// anything after a failed write. While om opens it returns at once, so that om.Open can
// return the error.
func (f *oneFolder) omFailed(err error) {
	f.c.fail(fmt.Errorf("the metadata server can't go on: %w", err))
	if f.omRuns.Load() {
		<-f.ending
	}
}

// watch reports the failure of the named server to Failed.
func (f *oneFolder) watch(name string, failed <-chan error) {
	f.watches.Go(func() {
		select {
		case err := <-failed:
			f.c.fail(fmt.Errorf("%s can't go on: %w", name, err))
		case <-f.ending:
		}
	})
}
