package ombackup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/klauspost/compress/zstd"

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

// Sources asks all oms for their roles, and returns the oms to request a backup from. Followers come first, to reduce
// the load of the leader.
//
// hasLeader reports whether any om claims to lead. If so, leaderIndex is its raft index, which a backup must reach to
// include everything that was acknowledged before this call.
func Sources[S Source](ctx context.Context, oms []S) (sources []S, leaderIndex uint64, hasLeader bool) {
	var leaders, unadoptedLeaders, followers []S
	var unadoptedIndex uint64
	for _, om := range oms {
		info, err := askRole(ctx, om)
		if err != nil || info.GetClusterId() == "" {
			continue // this om is down, or has no metadata yet
		}
		switch {
		case info.GetLeader() != info.GetId():
			followers = append(followers, om)
		case info.GetUnadopted(): // leads after a disaster recovery, but no datanode follows it yet
			unadoptedLeaders = append(unadoptedLeaders, om)
			unadoptedIndex = max(unadoptedIndex, info.GetApplied())
		default:
			leaders = append(leaders, om)
			leaderIndex = max(leaderIndex, info.GetApplied())
		}
	}

	if len(leaders) == 0 {
		// An unadopted leader refuses backups. It is still worth asking, because its refusal tells the operator what to
		// do.
		leaders = unadoptedLeaders
		leaderIndex = unadoptedIndex
	}
	return append(followers, leaders...), leaderIndex, len(leaders) > 0
}

// askRole asks an om for its view of the raft group, which includes who leads.
func askRole(ctx context.Context, om Source) (*ompb.GroupInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	resp, err := om.Submit(ctx, ompb.New(&ompb.GetGroup{}))
	return resp.GetGroup(), err
}

// Fetch downloads a backup from om into dir, and returns its path once the file is verified and durable. The path is ""
// if nothing has changed since the caller's last backup, whose raft index is want.Have.
//
// A caller asks for an incremental backup by also giving the raft term of its last backup, in want.Term. If om cannot
// continue from there, the error is ErrNeedsBase.
//
// throttle, if not nil, is called between parts with the size of a part, and may delay the download.
func Fetch(ctx context.Context, om Source, want *ompb.GetBackup, dir string,
	throttle func(context.Context, int) error) (path string, header Header, err error) {
	wantsIncremental := want.Term > 0
	timeout := partTimeout
	if !wantsIncremental { // om has to export all its metadata before it can send the first part
		timeout = beginTimeout
	}
	first, err := request(ctx, om, want, timeout)
	if err != nil {
		return "", Header{}, err
	}

	// The id of the first part tells what om has to offer.
	isUnchanged := first.GetId() == ""
	isIncremental := first.GetId() == changesID
	if isUnchanged {
		return "", Header{}, nil
	}
	if wantsIncremental && !isIncremental {
		return "", Header{}, ErrNeedsBase
	}
	return saveVerified(&parts{ctx: ctx, om: om, current: first, throttle: throttle}, dir)
}

// saveVerified stores an incoming backup durably in dir. The file gets its final name only after it has been verified,
// so a partial or damaged download is never mistaken for a backup.
func saveVerified(incoming *parts, dir string) (path string, header Header, err error) {
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return "", header, err
	}
	temp, err := os.CreateTemp(dir, "incoming-*.tmp")
	if err != nil {
		return "", header, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(temp.Name()))
		}
	}()

	if err := errors.Join(copyParts(incoming, temp), temp.Close()); err != nil {
		return "", header, err
	}
	if header, err = Verify(temp.Name()); err != nil {
		return "", header, err
	}

	path = filepath.Join(dir, fileName(header))
	if err := os.Rename(temp.Name(), path); err != nil {
		return "", header, err
	}
	return path, header, atomicfile.Sync(dir)
}

// fileName returns the name of a backup. Bases are sorted by their time, changes by their index.
func fileName(h Header) string {
	at := h.Time.UTC().Format("20060102T150405Z")
	if h.After > 0 {
		return fmt.Sprintf("%020d-%s%s", h.Index, at, Suffix)
	}
	return fmt.Sprintf("om-%s-%d%s", at, h.Index, Suffix)
}

func copyParts(from *parts, to *os.File) error {
	if _, err := io.Copy(to, from); err != nil {
		return err
	}
	return to.Sync()
}

// Stream returns the header and the decompressed stream of a backup, while it is fetched from om. The stream is nil
// if nothing has changed since want.Have. om gives the backup up if nothing is read for a minute.
func Stream(ctx context.Context, om Source, want *ompb.GetBackup) (Header, io.ReadCloser, error) {
	first, err := request(ctx, om, want, beginTimeout)
	if err != nil || first.GetId() == "" { // without an id, nothing has changed
		return Header{}, nil, err
	}

	// The file is: header | zstd stream | trailer with length and checksum. The decompressor must not see the trailer.
	file := &parts{ctx: ctx, om: om, current: first}
	sizeWithoutTrailer := int64(first.Size) - endSize
	in := bufio.NewReader(io.LimitReader(file, sizeWithoutTrailer))
	h, err := readHeader(in)
	if err != nil {
		return h, nil, err
	}
	z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1)) // it has a checksum of its own
	if err != nil {
		return h, nil, err
	}
	return h, z.IOReadCloser(), nil
}

// parts reads a file from om.
type parts struct {
	ctx      context.Context
	om       Source
	throttle func(context.Context, int) error
	current  *ompb.BackupPart // with the data that have not been read yet
	offset   uint64
}

// Read returns the rest of the current part, and fetches the next part from om when that is used up.
func (p *parts) Read(b []byte) (int, error) {
	if len(p.current.GetData()) == 0 {
		id := p.current.GetId()
		size := p.current.GetSize()
		if p.offset >= size {
			return 0, io.EOF
		}
		if p.throttle != nil { // the caller limits the rate
			if err := p.throttle(p.ctx, partSize); err != nil {
				return 0, err
			}
		}
		next, err := request(p.ctx, p.om, &ompb.GetBackup{Id: id, Offset: p.offset}, partTimeout)
		if err != nil {
			return 0, err
		}
		isSameBackup := next.GetId() == id && next.GetSize() == size
		if len(next.GetData()) == 0 || !isSameBackup {
			return 0, ozerr.New(ozerr.Unavailable,
				"the metadata server sent a part of another backup at byte %d of %d", p.offset, size)
		}
		p.current = next
	}
	n := copy(b, p.current.Data)
	p.current.Data = p.current.Data[n:]
	p.offset += uint64(n)
	return n, nil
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

// AsSources converts a list of oms.
func AsSources[OM Source](oms []OM) (all []Source) {
	for _, om := range oms {
		all = append(all, om)
	}
	return all
}
