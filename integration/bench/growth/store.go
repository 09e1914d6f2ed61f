package growth

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// grace is the time for which the blocks of deleted objects are kept.
const grace = 20 * time.Second

// store is a running `ozone server`.
type store struct {
	*harness.Store
	dir, web string // its data directory, and the address of its metrics
}

// coldStart starts a store of which nothing is in the page cache, and returns the time until it has answered a GET.
// Deleted objects have no undo window and a short grace period there; all other settings are the defaults.
func coldStart(ctx context.Context, bin, dir string) (*store, time.Duration, error) {
	if err := meter.Evict(dir); err != nil {
		return nil, 0, err
	}
	ports, release, err := harness.TakePorts(1)
	if err != nil {
		return nil, 0, err
	}
	defer release()
	web, began := fmt.Sprint("127.0.0.1:", ports[0]), time.Now()
	server, err := harness.Launch(ctx, harness.Options{Bin: bin, Folders: dir, Conf: map[string]string{
		"ozone.om.http-address": web, "mini.om.undo.window": "0s", "ozone.om.block.deleting.grace": grace.String()}})
	if err != nil {
		return nil, 0, err
	}
	if err := meter.NewLoad(server.Endpoint+"/"+bucket+"/", 1).Get(ctx, keyName(1), 0); err != nil {
		return nil, 0, errors.Join(err, server.Close())
	}
	return &store{server, dir, web}, time.Since(began), nil
}

// settle waits until the store has been almost idle for a second, which it is not while om verifies its tables.
func (s *store) settle(ctx context.Context) error {
	var before time.Duration
	return await(ctx, "an idle store", time.Second, func() (bool, error) {
		now, err := processorTime(s.Server.PID())
		idle := now-before < time.Second/20
		before = now
		return idle, err
	})
}

// await calls done every period until it returns true or fails, for half an hour at most.
func await(ctx context.Context, what string, period time.Duration, done func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Minute)
	defer cancel()
	for range ticks.Every(ctx, period) {
		if is, err := done(); is || err != nil {
			return err
		}
	}
	return fmt.Errorf("waiting for %s: %w", what, ctx.Err())
}

// metric returns the value of a metric of the server at an address. name includes the labels.
func metric(address, name string) (float64, error) {
	resp, err := http.Get("http://" + address + "/metrics")
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			return strconv.ParseFloat(strings.TrimSpace(value), 64)
		}
	}
	return 0, fmt.Errorf("%s has no metric %s", address, name)
}

func processorTime(pid int) (time.Duration, error) {
	user, system, err := meter.ProcessorTime(pid)
	return user + system, err
}
