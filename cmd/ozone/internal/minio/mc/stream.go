package mc

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"runtime/debug"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"
)

// maxParts is how many parts S3 allows in one upload.
const maxParts = 10_000

// stage is a run of equal parts of a stream. A part stays in its buffer until the store has it, for a second attempt.
type stage struct{ parts, partSize, buffers int }

func (s stage) memory() int64 { return int64(s.partSize * s.buffers) }

// streamStages returns parts that grow, so that 250 GiB need little memory, and 5 TiB still fit into maxParts.
func streamStages() []stage {
	const mib = 1 << 20
	return []stage{
		{1000, 32 * mib, 2},   // up to 31 GiB, and one part is read while the other is sent
		{2850, 80 * mib, 1},   // up to 253 GiB
		{1000, 256 * mib, 1},  // up to 503 GiB
		{1000, 512 * mib, 1},  // up to 1003 GiB
		{4150, 1024 * mib, 1}, // up to 5153 GiB
	}
}

// putStream stores content of an unknown length. minio-go would take parts of 528 MiB for that.
func (t target) putStream(ctx context.Context, key string, content io.Reader, stages []stage,
	o minio.PutObjectOptions) (made minio.UploadInfo, err error) {
	core := minio.Core{Client: t.Client}
	var upload *multipartUpload // nil until the stream has filled its first part
	count := 0
	for _, stage := range stages {
		if upload != nil {
			debug.FreeOSMemory() // the old buffers must go before the new ones come
		}
		free := make(chan []byte, stage.buffers)
		for range stage.buffers {
			free <- make([]byte, stage.partSize)
		}
		sending, sendCtx := errgroup.WithContext(ctx)
		var readErr error
		for last := count + stage.parts; count < last && readErr == nil; {
			buffer := <-free
			if readErr = sendCtx.Err(); readErr != nil {
				break
			}
			var n int
			n, readErr = readPart(buffer, content)
			if n == 0 && upload != nil {
				break
			}
			part := bytes.NewReader(buffer[:n])
			if upload == nil {
				if readErr == io.EOF {
					return core.PutObject(ctx, t.bucket, key, part, part.Size(), "", "", o)
				} else if readErr != nil {
					return made, readErr
				}
				if upload, err = t.beginUpload(ctx, key, o); err != nil {
					return made, err
				}
				defer upload.abortUnlessComplete(ctx)
			}
			count++
			number := count
			sending.Go(func() error {
				defer func() { free <- buffer }()
				sent, err := core.PutObjectPart(sendCtx, t.bucket, key, upload.id, number, part, part.Size(),
					minio.PutObjectPartOptions{})
				upload.parts[number-1] = minio.CompletePart{PartNumber: number, ETag: sent.ETag}
				if err == nil && o.Progress != nil {
					_, _ = o.Progress.Read(buffer[:n]) // it only counts
				}
				return err
			})
		}
		if err := cmp.Or(sending.Wait(), readErr); err == io.EOF && readErr == io.EOF {
			return upload.complete(ctx, count)
		} else if err != nil {
			return made, err
		}
	}
	if n, err := readPart(make([]byte, 1), content); n == 0 && err == io.EOF {
		return upload.complete(ctx, count)
	}
	return made, errors.New("the stream is longer than the largest object, which has 5 TiB")
}

// readPart fills the buffer. Unlike io.ReadFull, it tells the end of r from its error io.ErrUnexpectedEOF.
func readPart(buffer []byte, r io.Reader) (filled int, err error) {
	for filled < len(buffer) && err == nil {
		var n int
		n, err = r.Read(buffer[filled:])
		filled += n
	}
	return filled, err
}

// multipartUpload is an upload whose parts the caller sends.
type multipartUpload struct {
	core            minio.Core
	bucket, key, id string
	parts           []minio.CompletePart
	isComplete      bool
}

// beginUpload starts an upload. The caller must call abortUnlessComplete.
func (t target) beginUpload(ctx context.Context, key string, o minio.PutObjectOptions) (*multipartUpload, error) {
	core := minio.Core{Client: t.Client}
	id, err := core.NewMultipartUpload(ctx, t.bucket, key, o)
	return &multipartUpload{core: core, bucket: t.bucket, key: key, id: id,
		parts: make([]minio.CompletePart, maxParts)}, err
}

// complete creates the object from the first count parts.
func (u *multipartUpload) complete(ctx context.Context, count int) (minio.UploadInfo, error) {
	made, err := u.core.CompleteMultipartUpload(ctx, u.bucket, u.key, u.id, u.parts[:count], minio.PutObjectOptions{})
	u.isComplete = err == nil
	return made, err
}

// abortUnlessComplete frees the parts of a failed upload, also after an interruption.
func (u *multipartUpload) abortUnlessComplete(ctx context.Context) {
	if u.isComplete {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	_ = u.core.AbortMultipartUpload(ctx, u.bucket, u.key, u.id) // the command reports the first failure
}
