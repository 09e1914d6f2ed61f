package chaos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/rpc"
)

// Bucket is the bucket that a Workload uses. The caller creates it.
const Bucket = bucket

// Workload is the clients and the checks of a run, for a cluster that another package runs and breaks.
type Workload struct{ run *run }

// NewWorkload returns a workload for the gateways at the URLs in endpoints, and the oms at the given addresses. Of cfg
// it uses Dir, Seed, Clients and Rate, and Log, which gets every broken promise.
func NewWorkload(cfg Config, network rpc.Network, endpoints, oms []string) (w *Workload, err error) {
	r := &run{cfg: cfg, s3: newS3(endpoints, cfg.Clients)}
	r.s3.http.Transport.(*http.Transport).DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
		return network.Dial(ctx, address)
	}
	if r.journal, err = newJournal(filepath.Join(cfg.Dir, "journal.jsonl")); err != nil {
		return nil, err
	}
	if r.storage, err = newStorage(oms, rpc.ClientOptions{Dial: network.Dial}); err != nil {
		return nil, errors.Join(err, r.journal.close())
	}
	return &Workload{r}, nil
}

// Run keeps the clients busy until ctx ends.
func (w *Workload) Run(ctx context.Context) { w.run.work(ctx) }

// Redundant returns nil if every block that om refers to has all its replicas or shards on healthy datanodes. It does
// not read them.
func (w *Workload) Redundant(ctx context.Context) error {
	c, err := w.run.storage.look(ctx, false)
	if err == nil && c.complete() != "" {
		err = errors.New(c.complete())
	}
	return err
}

// Audit reads every key that the clients have written. Run must have returned. It returns a summary of the run.
func (w *Workload) Audit(ctx context.Context) (string, error) {
	if _, err := w.run.readAll(ctx); err != nil {
		return "", err
	}
	c, err := w.run.storage.look(ctx, false)
	if err != nil {
		return "", fmt.Errorf("list every replica: %w", err)
	}
	return fmt.Sprintf("%d requests acknowledged, %d blocks in %d containers (%d encoded)",
		w.run.counted(), c.blocks, c.containers, c.encoded), nil
}

// Close closes the connections and the journal.
func (w *Workload) Close() error {
	w.run.s3.http.CloseIdleConnections()
	return errors.Join(w.run.journal.close(), w.run.storage.close())
}
