// Command fill uploads objects to a store with default settings until it refuses one. It prints which share of the
// disks they fill, and how many bytes were written and stored for each of their bytes.
//
//	fill [-size 16MiB] [-clients 1] BINARY PREFIX DISKS
//
// BINARY is a build of ozone, or minio. The folders PREFIX1 to PREFIX<DISKS> must be empty file systems of their own,
// and are full afterwards. Bytes that were written are those of all write calls of the server's processes, so they
// include metadata, logs and responses.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/integration/bench"
)

func main() {
	size := flag.String("size", "16MiB", "of each object")
	clients := flag.Int("clients", 1, "concurrent uploads")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	bytes, err := humanize.ParseBytes(*size)
	disks, derr := strconv.Atoi(flag.Arg(2))
	if err = errors.Join(err, derr); err == nil {
		err = run(ctx, flag.Arg(0), flag.Arg(1), disks, bytes, *clients)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "fill:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, binary, prefix string, disks int, size uint64, clients int) error {
	s, err := bench.StartStoreOn(ctx, binary, fmt.Sprintf("%s{1...%d}", prefix, disks))
	if err != nil {
		return err
	}
	defer s.Stop()
	if err := s.MakeBucket(ctx, "fill"); err != nil {
		return err
	}
	capacity, before, err := space(prefix, disks)
	if err != nil {
		return err
	}
	load, body, began, wrote := bench.NewLoad(s.URL+"/fill/", clients), make([]byte, size), time.Now(), written(s)
	_, _ = rand.Read(body) // never fails
	var objects atomic.Uint64
	_, end := load.Rate(ctx, 24*time.Hour, func(ctx context.Context, n int64) error {
		err := load.Put(ctx, fmt.Sprint(n), body)
		if err == nil {
			objects.Add(1)
		}
		return err
	})
	_, after, err := space(prefix, disks)
	data := float64(objects.Load() * size)
	fmt.Printf("%s in %.0f s: %.1f %% of %s; per byte, %.3f written and %.3f stored\nit ended with: %.200v\n",
		humanize.IBytes(uint64(data)), time.Since(began).Seconds(), 100*data/capacity, humanize.IBytes(uint64(capacity)),
		(written(s)-wrote)/data, (after-before)/data, end)
	return err
}

// space returns the size and the used bytes of all disks.
func space(prefix string, disks int) (capacity, used float64, err error) {
	for i := range disks {
		var st syscall.Statfs_t
		if err := syscall.Statfs(fmt.Sprint(prefix, i+1), &st); err != nil {
			return 0, 0, err
		}
		capacity += float64(st.Blocks) * float64(st.Bsize)
		used += float64(st.Blocks-st.Bfree) * float64(st.Bsize)
	}
	return capacity, used, nil
}

// written returns how many bytes the processes of the server have written so far.
func written(s *bench.Server) (sum float64) {
	for _, pid := range bench.ProcessTree(s.PID) {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid)) // it may have ended
		var n float64
		if _, rest, ok := strings.Cut(string(text), "wchar:"); ok {
			_, _ = fmt.Sscan(rest, &n)
		}
		sum += n
	}
	return sum
}
