package sim

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// omProcess is the child process of a machine, as a goroutine. It implements standalone.OMProcess.
type omProcess struct {
	dir        string // with the tables
	network    *simnet.Process
	links, own []net.Conn // the ends of the server, and those of om
	stop       context.CancelCauseFunc
	exited     chan error
}

func (b *boot) launchOM(settings *conf.Config, links int, log zerolog.Logger) (standalone.OMProcess, error) {
	if b.machine.noOM.Load() || b.power.Err() != nil {
		return nil, errors.New("no process can be started")
	}
	p := &omProcess{network: b.network.Process(b.machine.name), exited: make(chan error, 1)}
	host := b.host
	host.Network = ownName{p.network, b.machine}
	cfg, err := host.OMConfig(settings)
	if err != nil {
		return nil, err
	}
	for range links {
		ofServer, ofOM := net.Pipe()
		p.links, p.own = append(p.links, ofServer), append(p.own, ofOM)
	}
	var running context.Context
	running, p.stop = context.WithCancelCause(b.power)
	p.dir, cfg.Fatal = cfg.Dir, p.die
	b.om.Store(p)
	b.oms.Go(func() {
		err := p.run(running, cfg, log)
		if raftnode.Refused(cfg.Dir, err) {
			err = fmt.Errorf("%w: %w", standalone.ErrMetadataRefused, err)
		}
		p.die(err)
		p.exited <- err
	})
	return p, nil
}

func (p *omProcess) run(ctx context.Context, cfg om.Config, log zerolog.Logger) error {
	server, err := standalone.OpenOM(cfg, p.own, log)
	if err != nil {
		return err
	}
	select {
	case err = <-server.Failed():
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	return errors.Join(err, server.Close())
}

// die cuts om off from the network and from the journal. Unlike a real process, om then closes its files.
func (p *omProcess) die(cause error) {
	p.network.Kill()
	for _, link := range p.own {
		_ = link.Close() // always nil
	}
	p.stop(cause)
}

func (p *omProcess) Links() []net.Conn { return p.links }
func (p *omProcess) Wait() error       { return <-p.exited }
func (p *omProcess) Stop()             { p.stop(errors.New("stopped")) }
func (p *omProcess) Kill()             { p.die(errors.New("killed")) }
