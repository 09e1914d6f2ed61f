package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench"
)

// join has the measurements of an om with an empty directory that catches up while clients write.
type join struct {
	snapshots int           // raft snapshots that it has installed
	took      time.Duration // until it could vote
	cpu       time.Duration // its processor time until then, including the entries that were written meanwhile
	rate      float64       // of the clients' PUTs
}

// cluster runs servers with the same settings, which are the defaults except for addresses.
type cluster struct {
	bin, dir string
	settings []string
	servers  []*exec.Cmd
}

// measure gives a copy of a store's om a second om. The programs om and s3g must be in the folder bin.
func (j *join) measure(ctx context.Context, bin, store string) error {
	c := &cluster{bin: bin, dir: store + ".cluster"}
	defer c.stop()
	first := c.dir + "/om1"
	if err := errors.Join(os.RemoveAll(c.dir), os.MkdirAll(first, 0o755), copyStore(ctx, store+"/om", first)); err != nil {
		return err
	}
	s3, web, err := c.configure()
	if err == nil {
		err = errors.Join(c.start("om", "om1"), c.start("s3g", "s3g"))
	}
	if err != nil {
		return err
	}
	load := bench.NewLoad("http://"+s3+"/"+bucket+"/", 32)
	put := func(context.Context, int64) error { return load.Put(ctx, fmt.Sprintf("%x/joined", rand.Uint64()), nil) }
	if err := await(ctx, "the first om", time.Second/4, func() (bool, error) { return put(ctx, 0) == nil, nil }); err != nil {
		return err
	}
	began, rates := time.Now(), []float64{}
	if err := c.start("om", "om2"); err != nil {
		return err
	}
	err = await(ctx, "the second om", time.Millisecond, func() (bool, error) {
		rate, failed := load.Rate(ctx, time.Second/2, put)
		rates = append(rates, rate)
		voters, err := metric(web, "ozone_om_peers")
		return voters == 2, errors.Join(failed, err)
	})
	log, unread := os.ReadFile(c.dir + "/om2.log")
	if err := errors.Join(err, unread); err != nil {
		return err
	}
	j.took, j.rate, j.snapshots = time.Since(began), bench.Median(rates), strings.Count(string(log), "Installed remote snapshot")
	j.cpu, err = processorTime(c.servers[len(c.servers)-1].Process.Pid)
	return err
}

// configure chooses the addresses, and returns those of S3 and of the first om's metrics.
func (c *cluster) configure() (s3, web string, err error) {
	c.settings = []string{"ozone.om.service.ids=s", "ozone.server.default.replication=1"}
	free := func(setting string) string {
		address, failed := bench.FreeAddress()
		value := address
		err = errors.Join(err, failed)
		if strings.Contains(setting, ".port.") {
			_, value, _ = strings.Cut(address, ":")
		}
		c.settings = append(c.settings, setting+"="+value)
		return address
	}
	for _, id := range []string{"om2", "om1"} {
		free("ozone.om.address.s." + id)
		free("ozone.om.ratis.port.s." + id)
		web = free("ozone.om.http-address.s." + id)
	}
	free("ozone.s3g.webadmin.http-address")
	s3 = free("ozone.s3g.http-address")
	return s3, web, err
}

func (c *cluster) start(program, id string) error {
	log, err := os.Create(filepath.Join(c.dir, id+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	settings := []string{"ozone.om.nodes.s=om1"} // a gateway that knew both oms would wait for the second
	if program == "om" {
		settings = []string{"ozone.om.nodes.s=om1,om2", "ozone.om.node.id=" + id, "ozone.metadata.dirs=" + filepath.Join(c.dir, id)}
	}
	if id == "om2" {
		settings = append(settings, "mini.log.level=debug") // for raft's messages
	}
	cmd := exec.Command(filepath.Join(c.bin, program))
	for _, s := range append(settings, c.settings...) {
		cmd.Args = append(cmd.Args, "-D", s)
	}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	c.servers = append(c.servers, cmd)
	return nil
}

func (c *cluster) stop() {
	for _, cmd := range c.servers {
		_, _ = cmd.Process.Kill(), cmd.Wait() // its end does not affect the measurement
	}
	_ = os.RemoveAll(c.dir)
}
