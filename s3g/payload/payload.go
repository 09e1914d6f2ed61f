// Package payload decodes the body of an S3 request into the bytes of an object, and verifies
// them: length, MD5, SHA-256, checksums in the headers or the trailer, and chunk signatures. See
// DESIGN.md.
package payload

import (
	"errors"
	"io"
	"math"
	"net/http"
	"os"
	"strconv"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Options holds what Open cannot determine from the request.
type Options struct {
	// Verifier checks the signatures of chunks and trailer in secure mode. If it is nil, they are
	// not verified.
	Verifier Verifier
	// Algorithm is the checksum to compute if the client sends none: one of Algorithms.
	Algorithm string
	// Always computes Algorithm even if the client sends a checksum of another algorithm.
	Always bool
	// SkipMD5 means that the caller does not need Digests.MD5. A Content-MD5 or an MD5 checksum is verified anyway.
	SkipMD5 bool
	// ObjectChecksums means that the x-amz-checksum-* headers are about the object and not about
	// this body, as in CompleteMultipartUpload.
	ObjectChecksums bool
	// MaxSize is the largest decoded size; a larger body is EntityTooLarge. With 0 the body must
	// be empty.
	MaxSize int64
	// MinSize is the smallest size; a smaller body is EntityTooSmall.
	MinSize int64
	// Confirm, if it is not nil, is called when the body is complete and valid. Its error is that of the body.
	Confirm func() error
}

// Verifier checks the chain of signatures of an aws-chunked body; *sigv4.ChunkSigner implements
// it. The calls are in the order of the body, from the goroutine that reads it.
type Verifier interface {
	// Chunk checks the signature of one chunk; sum is the SHA-256 of its data.
	Chunk(sum []byte, signature string) error
	// Trailer checks the trailer signature; sum is the SHA-256 of the canonical lines of the
	// trailer.
	Trailer(sum []byte, signature string) error
}

// Digests are the size and the digests of a body that has been read completely and verified.
type Digests struct {
	Size      int64
	MD5       string     // hex; may be "" with Options.SkipMD5
	Checksums []Checksum // none, one, or with Options.Always two, the client's first
}

// Checksum is a verified or computed checksum of the whole body.
type Checksum struct {
	Algorithm string // one of Algorithms
	Value     string // base64
}

// Body is an open body. It is not safe for concurrent use.
type Body struct {
	src    io.Reader
	chunks *chunkReader // src, if the body is aws-chunked
	claims claims
	// fromStore means that src is not a client, so its errors are not the client's fault.
	fromStore bool
	maxSize   int64
	minSize   int64
	confirm   func() error

	digests                              digester
	md5Index, sha256Index, checksumIndex int        // indexes in digests; -1: not computed
	extraAlgorithm                       *algorithm // computed in addition to the client's; nil: none
	extraIndex                           int        // index of extraAlgorithm in digests

	size     int64 // read so far
	err      error // sticky
	verified bool  // verify has set err
	result   Digests
	buf      [64]byte // for a digest
}

// Open returns a reader that decodes the body of r, and verifies it against the size and the digests that the client
// claims in the headers. Invalid headers, such as a malformed digest or a missing length, are reported at once. The
// Body must be closed.
func Open(r *http.Request, opts Options) (*Body, error) {
	claimed, err := readClaims(r, opts.ObjectChecksums)
	if err != nil {
		return nil, err
	}
	if claimed.size > opts.MaxSize {
		return nil, tooLarge(claimed.size, opts.MaxSize)
	}
	mustVerifySignatures := opts.Verifier != nil
	if claimed.asymmetric && mustVerifySignatures { // we cannot verify the asymmetric signatures of SigV4A
		return nil, s3err.NotImplemented.Wrap(errSigV4AChunks)
	}

	defaultAlgorithm := byName(opts.Algorithm)
	if claimed.algorithm == nil { // the client sends no checksum
		claimed.algorithm = defaultAlgorithm
	}
	body := newBody(r.Body, claimed, opts.MaxSize, opts.SkipMD5)
	body.minSize = opts.MinSize
	body.confirm = opts.Confirm

	// opts.Always asks for the default checksum even if the client sends a different one. Then both are computed.
	clientOverridesDefault := defaultAlgorithm != nil && defaultAlgorithm != claimed.algorithm
	if opts.Always && clientOverridesDefault {
		body.extraAlgorithm = defaultAlgorithm
		body.extraIndex = body.digests.findOrAdd(defaultAlgorithm)
	}

	if claimed.chunked {
		verifier := opts.Verifier
		if !claimed.signed { // the chunks have no signatures to verify
			verifier = nil
		}
		body.chunks = newChunkReader(r.Body, &body.claims, verifier)
		body.src = body.chunks
	}
	return body, nil
}

// Digest reads r, of size bytes (-1 if unknown), as a Body without announced properties. It
// computes the digests that opts.Algorithm and opts.SkipMD5 ask for. It is for bytes that do not come
// from a client, as in UploadPartCopy. It returns errors of r unchanged.
func Digest(r io.Reader, size int64, opts Options) *Body {
	b := newBody(r, claims{size: size, algorithm: byName(opts.Algorithm)}, math.MaxInt64, opts.SkipMD5)
	b.fromStore = true
	return b
}

// newBody returns a body that computes the digests that c names and, unless skipMD5 is set, the MD5 for the ETag.
func newBody(src io.Reader, c claims, maxSize int64, skipMD5 bool) *Body {
	// The indexes are positions in b.digests; -1 means that the hash is not computed.
	b := &Body{src: src, claims: c, maxSize: maxSize, md5Index: -1, sha256Index: -1, checksumIndex: -1}
	if !skipMD5 || c.md5 != nil {
		b.md5Index = b.digests.findOrAdd(md5sum)
	}
	if c.algorithm != nil {
		b.checksumIndex = b.digests.findOrAdd(c.algorithm)
	}
	if c.sha256 != nil {
		b.sha256Index = b.digests.findOrAdd(contentSHA256)
	}
	if c.size > largeBodySize {
		b.digests.startLanes() // a large body is hashed in other goroutines
	}
	return b
}

// FromStore reports whether the body is the source of a copy, and not sent by a client.
func (b *Body) FromStore() bool { return b.fromStore }

// Size returns the number of bytes that the body should have, -1 if the client did not specify
// it.
func (b *Body) Size() int64 { return b.claims.size }

// Algorithm returns the checksum algorithm that is verified or computed, "" for none.
func (b *Body) Algorithm() string {
	if b.claims.algorithm == nil {
		return ""
	}
	return b.claims.algorithm.name
}

// Read returns bytes of the object. It returns io.EOF only after the complete body has been read
// and verified, otherwise an *s3err.Error. A caller that copies until io.EOF therefore never
// accepts an invalid body.
func (b *Body) Read(p []byte) (int, error) {
	n, err := b.ReadShared(p, nil /* pin */) // without a pin, p is not used after the call
	if err == io.EOF {
		b.verify()
		err = b.err // still io.EOF if the body is valid, and otherwise the reason why it is not
	}
	return n, err
}

// PinFunc keeps the owner of a buffer from modifying or reusing it until unpin is called. It is called once for each
// goroutine that goes on reading the buffer in the background.
type PinFunc = func() (unpin func())

// ReadShared is like Read, but does not wait for the background goroutines that hash a large body. So io.EOF only means
// that all bytes have arrived. The caller must learn from Digests that they are valid before it makes them visible.
//
// The goroutines may still read p after the call has returned. pin is called for each of them, and must keep p from
// being reused until that goroutine unpins it. If pin is nil, they hash a copy, and p is free at once.
func (b *Body) ReadShared(p []byte, pin PinFunc) (int, error) {
	if b.err != nil { // the body has already ended or failed
		return 0, b.err
	}
	if len(p) == 0 {
		return 0, nil
	}

	n, readErr := b.src.Read(p)
	if pin != nil && readErr == nil {
		// A pinned buffer is handed to the goroutines as it is, however few bytes it holds. Read more into p first, so
		// that waking them is worth the cost.
		n, readErr = b.fillPiece(p, n)
	}
	if n > 0 {
		b.countAndHash(p[:n], pin)
	}

	b.updateErr(readErr)
	return n, b.err
}

// updateErr decides after a read whether the body has ended or failed. If so, it sets b.err, which this read and all
// later ones return. readErr is the result of the underlying reader.
func (b *Body) updateErr(readErr error) {
	switch {
	case b.size > b.maxSize:
		b.err = tooLarge(b.size, b.maxSize)
	case readErr == io.EOF:
		b.err = b.checkFinalSize() // io.EOF if the size is right
		// Check the digests right away, unless that would mean waiting for the goroutines that compute them.
		if b.err == io.EOF && !b.hashesInBackground() {
			b.verify() // replaces io.EOF with an error if a digest does not match
		}
	case readErr != nil && b.fromStore: // the bytes come from the store, so the client is not to blame
		b.err = readErr
	case readErr != nil:
		b.err = readError(readErr)
	}
}

// hashesInBackground reports whether the goroutines that hash a large body (the digester's "lanes") are running.
func (b *Body) hashesInBackground() bool { return b.digests.lanes != nil }

// fillPiece gathers small reads into a larger piece for hashing. TLS returns only 16 KiB at a time, and waking a
// hashing goroutine costs about as much as hashing so few bytes.
//
// p already holds n bytes. Reading stops once p is full or holds pieceSize bytes, or when a read returns nothing. The
// result includes the first n bytes.
func (b *Body) fillPiece(p []byte, n int) (int, error) {
	lastRead := n
	for lastRead > 0 && n < min(len(p), pieceSize) {
		var err error
		lastRead, err = b.src.Read(p[n:])
		n += lastRead
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// countAndHash adds p to the size and the digests of the body. If pin is not nil, the hashes may hold on to p instead
// of copying it.
func (b *Body) countAndHash(p []byte, pin PinFunc) {
	// A large body is hashed by background goroutines, called lanes. They are already running if the client has
	// announced a large size. Otherwise start them when the body crosses the threshold.
	newSize := b.size + int64(len(p))
	becomesLarge := b.size <= largeBodySize && newSize > largeBodySize
	if becomesLarge && !b.hashesInBackground() {
		b.digests.startLanes()
	}

	b.size = newSize
	b.digests.write(p, pin)
}

// checkFinalSize returns io.EOF if the size is right, otherwise an error.
func (b *Body) checkFinalSize() error {
	if b.claims.size >= 0 && b.size != b.claims.size {
		return lengthMismatch(b.claims.size, b.size)
	}
	if b.size < b.minSize {
		return s3err.EntityTooSmall.WithLimit("%s", s3err.Size(b.minSize)).
			WithField("ProposedSize", strconv.FormatInt(b.size, 10)).
			WithField("MinSizeAllowed", strconv.FormatInt(b.minSize, 10))
	}
	return io.EOF
}

// errUnread is a programming error: Digests was called before the end of the body.
var errUnread = errors.New("payload: body not read to its end")

// Digests returns the size and the digests of a body that has been read to its end. It returns an
// error if they do not match those that the client sent.
func (b *Body) Digests() (Digests, error) {
	if b.err == io.EOF {
		b.verify() // replaces io.EOF with an error if a digest does not match
	}
	switch b.err {
	case io.EOF:
		return b.result, nil
	case nil: // the body has not been read to its end
		return Digests{}, s3err.InternalError.Wrap(errUnread)
	}
	return Digests{}, b.err
}

// Close stops hashing and releases buffers. The result of Digests stays valid. It does not close
// the body of the request.
func (b *Body) Close() error {
	if b.src == nil { // closed already
		return nil
	}
	b.digests.close()
	if b.chunks != nil {
		b.chunks.release()
	}
	b.src = nil
	// ReadShared can reach io.EOF and leave the verification to a later call of Digests. Without the hashes, that is no
	// longer possible. So make later calls fail, unless the body has already been verified or has failed.
	endedUnverified := b.err == io.EOF && !b.verified
	if b.err == nil || endedUnverified {
		b.err = os.ErrClosed
	}
	return nil
}

// readError converts an error of the connection to an S3 error.
func readError(err error) error {
	var ours *s3err.Error
	switch {
	case err == nil, errors.As(err, &ours):
		return err
	case errors.Is(err, os.ErrDeadlineExceeded):
		return s3err.RequestTimeout.Wrap(err)
	}
	return s3err.IncompleteBody.Wrap(err)
}
