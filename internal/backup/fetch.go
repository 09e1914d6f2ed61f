package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// Suffix is the suffix of the file names of backups.
	Suffix = ".ozbackup"

	askTimeout   = 3 * time.Second  // for a request to an om whether it is the leader
	partTimeout  = 30 * time.Second // for one part
	beginTimeout = 24 * time.Hour   // for om to create a base, at 3 µs a key; om itself notices an export that hangs
	partTries    = 3
)

// Source is one om.
type Source interface {
	Submit(context.Context, *ompb.Request) (*ompb.Response, error)
}

// Sources returns the oms that can serve a backup, followers first, to reduce the load of the
// leader. A backup that includes the raft index atLeast contains everything that was acknowledged
// before the call. led is false if no leader answers. Then there is no such guarantee.
func Sources[S Source](ctx context.Context, oms []S) (sources []S, atLeast uint64, led bool) {
	var leader, followers []S
	for _, om := range oms {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		resp, err := om.Submit(ctx, ompb.New(&ompb.GetGroup{}))
		cancel()
		switch g := resp.GetGroup(); {
		case err != nil || g.GetClusterId() == "":
		case g.GetLeader() == g.GetId():
			leader, atLeast, led = append(leader, om), max(atLeast, g.GetApplied()), true
		default:
			followers = append(followers, om)
		}
	}
	return append(followers, leader...), atLeast, led
}

// Fetch copies a backup from om to dir and returns its path when it is verified and durable. The
// path is "" if nothing has changed since want.Have. take is called before each part with its
// size and may delay it; nil: no limit. With want.Term it copies changes, or returns ErrNeedsBase.
func Fetch(ctx context.Context, om Source, want *ompb.GetBackup, dir string,
	take func(context.Context, int) error) (path string, h Header, err error) {
	timeout := beginTimeout
	if want.Term > 0 {
		timeout = partTimeout
	}
	first, err := request(ctx, om, want, timeout)
	if err != nil || first.GetId() == "" {
		return "", h, err
	}
	if want.Term > 0 && first.GetId() != changesID { // an older om answers with a base
		return "", h, ErrNeedsBase
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", h, err
	}
	f, err := os.CreateTemp(dir, "incoming-*.tmp")
	if err != nil {
		return "", h, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	if err := errors.Join(copyParts(ctx, om, first, f, take), f.Close()); err != nil {
		return "", h, err
	}
	if h, err = Verify(f.Name()); err != nil {
		return "", h, err
	}
	path = filepath.Join(dir, fileName(h))
	if err := os.Rename(f.Name(), path); err != nil {
		return "", h, err
	}
	return path, h, atomicfile.Sync(dir)
}

// fileName returns the name of a backup. Bases are sorted by their time, changes by their index.
func fileName(h Header) string {
	at := h.Time.UTC().Format("20060102T150405Z")
	if h.After > 0 {
		return fmt.Sprintf("%020d-%s%s", h.Index, at, Suffix)
	}
	return fmt.Sprintf("om-%s-%d%s", at, h.Index, Suffix)
}

func copyParts(ctx context.Context, om Source, part *ompb.BackupPart, w *os.File,
	take func(context.Context, int) error) error {
	id, size := part.GetId(), part.GetSize()
	for offset := uint64(0); ; {
		if len(part.GetData()) == 0 || part.GetId() != id || part.GetSize() != size {
			return ozerr.New(ozerr.Unavailable, "om sent a part of another backup at byte %d of %d", offset, size)
		}
		if _, err := w.Write(part.GetData()); err != nil {
			return err
		}
		if offset += uint64(len(part.GetData())); offset >= size {
			return w.Sync()
		}
		if take != nil {
			if err := take(ctx, len(part.GetData())); err != nil {
				return err
			}
		}
		var err error
		if part, err = request(ctx, om, &ompb.GetBackup{Id: id, Offset: offset}, partTimeout); err != nil {
			return err
		}
	}
}

// request requests a part, and retries if the connection fails.
func request(ctx context.Context, om Source, want *ompb.GetBackup, timeout time.Duration) (*ompb.BackupPart, error) {
	var last error
	for range partTries {
		resp, err := func() (*ompb.Response, error) {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			return om.Submit(ctx, ompb.New(want))
		}()
		if err == nil {
			return resp.GetBackup(), nil
		}
		last = err
		if ctx.Err() != nil || ozerr.CodeOf(err) != ozerr.Unavailable {
			break
		}
	}
	return nil, last
}
