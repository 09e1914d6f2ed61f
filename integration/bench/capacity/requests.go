package capacity

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// clients is the number of concurrent requests for small objects.
const clients = 256

// keyName returns key n. Consecutive keys are far apart in the bucket, as those of many users are.
func keyName(n int) string { return fmt.Sprintf("%08x/object", uint32(n)*2654435761) }

// content returns the 100 bytes of object n.
func content(n int) []byte { return fmt.Appendf(nil, "%0100d", n) }

// forEach has the clients call do for each number below count.
func forEach(ctx context.Context, count int, do func(ctx context.Context, n int) error) error {
	var next atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	for range clients {
		g.Go(func() error {
			for n := int(next.Add(1) - 1); n < count; n = int(next.Add(1) - 1) {
				if err := do(ctx, n); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return g.Wait()
}

// fill adds objects until the store has a number of them, and records its progress after each batch.
func (s *store) fill(ctx context.Context, objects int) error {
	for s.objects < objects {
		batch := min(objects-s.objects, 50_000)
		err := forEach(ctx, batch, func(ctx context.Context, n int) error {
			return s.load.Put(ctx, keyName(s.objects+n), content(s.objects+n))
		})
		if err != nil {
			return err
		}
		s.objects += batch
		if err := os.WriteFile(s.countFile(), fmt.Appendln(nil, s.objects), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// read checks the content of object n.
func (s *store) read(ctx context.Context, n int) error {
	resp, err := s.load.Open(ctx, http.MethodGet, keyName(n), http.NoBody, 0)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && !bytes.Equal(body, content(n)) {
		return fmt.Errorf("GET %s: %s: %q", keyName(n), resp.Status, body)
	}
	return err
}

// readSample checks 10,000 random objects.
func (s *store) readSample(ctx context.Context) error {
	return forEach(ctx, 10_000, func(ctx context.Context, _ int) error { return s.read(ctx, rand.IntN(s.objects)) })
}

// uploadAtOnce makes 64 uploads of 8 MiB, which is the size of a part of the aws CLI.
func (s *store) uploadAtOnce(ctx context.Context) error {
	body := bytes.Repeat([]byte{1}, 8<<20)
	return forEach(ctx, 64, func(ctx context.Context, n int) error {
		return s.load.Put(ctx, fmt.Sprintf("large/%d-%d", s.objects, n), body)
	})
}
