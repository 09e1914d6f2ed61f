// Package backup measures the backup of the whole store and its restore, over a link with 50 ms and 100 MB/s.
//
//	bench backup -small 1000000
package backup

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// run has what the measurements share.
type run struct {
	bin, dir string
	disks    int
	link     *meter.Link
}

// Run runs the benchmark with the arguments of its subcommand.
func Run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("backup", flag.ExitOnError)
	var r run
	flags.StringVar(&r.bin, "bin", "bin", "directory with the programs")
	flags.IntVar(&r.disks, "disks", 1, "folders of the stores that are backed up and restored")
	steady := flags.Duration("steady", 4*time.Minute, "how long to write 500 objects a second; 0: not at all")
	small := flags.Int("small", 200_000, "objects of 4 KiB to back up and restore")
	large := flags.Int("large", 32, "objects of 64 MiB to back up and restore")
	_ = flags.Parse(args) // exits after an error
	return r.all(ctx, *steady, *small, *large)
}

func (r *run) all(ctx context.Context, steady time.Duration, small, large int) (err error) {
	if r.dir, err = os.MkdirTemp("", "bench-backup-*"); err != nil {
		return err
	}
	defer os.RemoveAll(r.dir)
	if err := os.Setenv("OZONE_BACKUP_PASSWORD", rand.Text()); err != nil {
		return err
	}
	target, err := harness.Launch(ctx, harness.Options{Bin: r.bin})
	if err != nil {
		return err
	}
	defer target.Close()
	// The commands find the store through the home folder, in which the target is not announced.
	if err := errors.Join(os.Setenv("HOME", r.dir), meter.MakeBucket(ctx, target.Endpoint, "vault")); err != nil {
		return err
	}
	if r.link, err = meter.NewLink(target.Endpoint, 50*time.Millisecond); err != nil {
		return err
	}
	defer r.link.Close()
	if steady > 0 {
		err = r.steady(ctx, steady)
	}
	if err == nil && small > 0 {
		err = r.roundTrip(ctx, "small", small, 4<<10)
	}
	if err == nil && large > 0 {
		err = r.roundTrip(ctx, "large", large, meter.Large)
	}
	return err
}

func (r *run) repository(name string) string {
	return strings.Replace(r.link.URL, "://", "://key:secret@", 1) + "/vault/" + name
}

func (r *run) folders(name string) string {
	if r.disks == 1 {
		return filepath.Join(r.dir, name)
	}
	return fmt.Sprintf("%s/%s/{1...%d}", r.dir, name, r.disks)
}

func (r *run) start(ctx context.Context, name string, args ...string) (*harness.Store, error) {
	return harness.Launch(ctx, harness.Options{Bin: r.bin, Folders: r.folders(name), Args: args})
}

// command runs ozone, and returns its output and what it has used.
func (r *run) command(ctx context.Context, args ...string) ([]byte, *os.ProcessState, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(r.bin, "ozone"), args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	return out, cmd.ProcessState, err
}

// steady measures how far a continuous backup is behind, and how many requests it makes.
func (r *run) steady(ctx context.Context, d time.Duration) error {
	store, err := r.start(ctx, "steady", "-D", "mini.backup.to="+r.repository("steady"))
	if err != nil {
		return err
	}
	defer store.Close()
	time.Sleep(5 * time.Second) // the first point
	if err := meter.MakeBucket(ctx, store.Endpoint, "bench"); err != nil {
		return err
	}
	before, body, limiter, load := r.link.Requests.Load(), make([]byte, 4<<10), rate.NewLimiter(500,
		50), meter.NewLoad(store.Endpoint+"/bench/", 16)
	var g errgroup.Group
	var puts float64
	g.Go(func() (err error) {
		puts, err = load.Rate(ctx, d, func(ctx context.Context, n int64) error {
			return errors.Join(limiter.Wait(ctx), load.Put(ctx, fmt.Sprint(n), body))
		})
		return err
	})
	var behind time.Duration
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		var status struct {
			Jobs []struct{ Complete time.Time }
		}
		out, _, err := r.command(ctx, "admin", "status", "--json")
		if err = errors.Join(err, json.Unmarshal(out, &status)); err != nil || len(status.Jobs) == 0 {
			return errors.Join(errors.New("the status has no backup"), err)
		}
		behind = max(behind, time.Since(status.Jobs[0].Complete))
	}
	err = g.Wait()
	fmt.Printf("%.0f PUTs a second: at most %.0f s behind, %.1f requests a minute\n", puts, behind.Seconds(),
		float64(r.link.Requests.Load()-before)/d.Minutes())
	return err
}

// roundTrip backs up n objects with one command, and restores them.
func (r *run) roundTrip(ctx context.Context, name string, n, size int) error {
	if err := r.backUp(ctx, name, n, size); err != nil {
		return err
	}
	if err := os.RemoveAll(filepath.Join(r.dir, name)); err != nil {
		return err
	}
	began := time.Now()
	if _, _, err := r.command(ctx, "backup", "restore", r.repository(name), r.folders(name)); err != nil {
		return err
	}
	store, err := r.start(ctx, name, "-D", "mini.backup.from="+r.repository(name))
	if err != nil {
		return err
	}
	defer store.Close()
	started := time.Now()
	if err := meter.NewLoad(store.Endpoint+"/bench/", 1).Get(ctx, fmt.Sprint(n/2), int64(size)); err != nil {
		return err
	}
	first := time.Since(began)
	_, _, err = r.command(ctx, "backup", "wait")
	fmt.Printf("  restore: first GET after %.1f s; then %.0f MB/s\n", first.Seconds(),
		float64(n*size)/1e6/time.Since(started).Seconds())
	return err
}

func (r *run) backUp(ctx context.Context, name string, n, size int) error {
	store, err := r.start(ctx, name)
	if err != nil {
		return err
	}
	defer store.Close()
	body, load := make([]byte, size), meter.NewLoad(store.Endpoint+"/bench/", 32)
	_, _ = rand.Read(body) // never fails
	var g errgroup.Group
	g.SetLimit(max(1, min(load.Callers, 256<<20/size)))
	if err := meter.MakeBucket(ctx, store.Endpoint, "bench"); err != nil {
		return err
	}
	for i := range n {
		g.Go(func() error { return load.Put(ctx, fmt.Sprint(i), body) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	began, before := time.Now(), processorTime(store)
	_, used, err := r.command(ctx, "backup", "run", "--new", r.repository(name))
	if err != nil {
		return err
	}
	spent := used.UserTime() + used.SystemTime() + processorTime(store) - before
	fmt.Printf("%d objects of %d KiB\n  backup: %.0f MB/s; %.3f ms of processor time for each, with the store's; %d MB\n",
		n, size>>10, float64(n*size)/1e6/time.Since(began).Seconds(), 1000*spent.Seconds()/float64(n),
		used.SysUsage().(*syscall.Rusage).Maxrss/1000)
	return nil
}

func processorTime(s *harness.Store) time.Duration {
	user, system, _ := meter.ProcessorTime(s.Server.PID()) // 0 for a server that has ended
	return user + system
}
