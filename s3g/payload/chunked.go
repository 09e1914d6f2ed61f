package payload

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"hash"
	"io"
	"strconv"
	"strings"
	"sync"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

const (
	maxTrailers = 16 << 10 // bytes after the last chunk
	bufferSize  = 16 << 10 // also the longest chunk header
	maxHeader   = 1024
)

// buffers are *bufio.Readers of bufferSize.
var buffers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, bufferSize) }}

// chunkReader decodes an aws-chunked body:
//
//	hex-size [;chunk-signature=SIG] CRLF data CRLF … 0 [;chunk-signature=SIG] CRLF
//	[name:value CRLF …] [x-amz-trailer-signature:SIG CRLF] [CRLF]
//
// Chunks may have any size, as on MinIO. AWS refuses those below 8 KiB, although its own SDK for
// JavaScript sends each piece of a stream as one chunk.
//
// Clients differ after the last chunk: some end there, some send another CRLF, and minio-go sends
// a bare LF before the CRLF of its trailer. Therefore everything up to the end of the HTTP body
// counts as trailer lines, and empty lines are ignored.
type chunkReader struct {
	r        *bufio.Reader
	claims   *claims
	verifier Verifier
	sum      hash.Hash // of the chunk, if there is a verifier

	started   bool
	left      int64 // in this chunk
	total     int64 // of chunk sizes so far
	signature string
	done      bool

	trailers         map[string]string // by lower-case name, without the signature
	canonicalTrailer []byte            // the trailer lines as they are signed
}

func newChunkReader(r io.Reader, c *claims, v Verifier) *chunkReader {
	b := buffers.Get().(*bufio.Reader)
	b.Reset(r)
	cr := &chunkReader{r: b, claims: c, verifier: v}
	if v != nil {
		cr.sum = contentSHA256.get()
	}
	return cr
}

// release returns the buffer to the pool.
func (cr *chunkReader) release() {
	cr.r.Reset(nil)
	buffers.Put(cr.r)
	if cr.sum != nil {
		contentSHA256.put(cr.sum)
	}
}

// Read returns bytes of the object, and io.EOF after the end of the HTTP body.
func (cr *chunkReader) Read(p []byte) (int, error) {
	for cr.left == 0 { // the current chunk is used up
		if cr.done {
			return 0, io.EOF
		}
		if err := cr.nextChunk(); err != nil {
			return 0, err
		}
	}
	if int64(len(p)) > cr.left {
		p = p[:cr.left]
	}
	n, err := cr.r.Read(p)
	cr.left -= int64(n)
	if cr.sum != nil { // the hash that the signature of the chunk covers
		cr.sum.Write(p[:n])
	}
	if err != nil && n > 0 {
		err = nil // the next read returns it again
	}
	return n, readError(err)
}

// nextChunk finishes the current chunk, if any, and reads the header of the next one.
//
// A chunk's signature can be verified only at the end of the chunk, when its bytes have already been passed on. That is
// safe because a wrong signature makes the body end with an error instead of io.EOF.
func (cr *chunkReader) nextChunk() error {
	if cr.started {
		if err := cr.endOfData(); err != nil {
			return err
		}
	}
	cr.started = true
	size, signature, err := cr.readChunkHeader()
	if err != nil {
		return err
	}
	if size > cr.claims.size-cr.total {
		return lengthMismatch(cr.claims.size, cr.total+size)
	}
	cr.left = size
	cr.signature = signature
	cr.total += size
	if size == 0 { // an empty chunk is the last one
		return cr.finish()
	}
	return nil
}

// endOfData reads the CRLF after the data of a chunk and checks the signature.
func (cr *chunkReader) endOfData() error {
	crlf, err := cr.r.Peek(2)
	if err != nil {
		return readError(err)
	}
	if string(crlf) != "\r\n" {
		return malformed("no CRLF after chunk data")
	}
	_, _ = cr.r.Discard(2)
	return cr.verifyChunk()
}

// verifyChunk checks the signature of the chunk that has just ended, and resets the hash for the next chunk.
func (cr *chunkReader) verifyChunk() error {
	if cr.verifier == nil {
		return nil
	}
	var sum [sha256.Size]byte
	err := cr.verifier.Chunk(cr.sum.Sum(sum[:0]), cr.signature)
	cr.sum.Reset()
	return err
}

// readChunkHeader reads `hex-size[;chunk-signature=SIG]CRLF`.
func (cr *chunkReader) readChunkHeader() (size int64, signature string, err error) {
	line, err := cr.r.ReadSlice('\n')
	switch {
	case errors.Is(err, bufio.ErrBufferFull):
		return 0, "", malformed("chunk header too long")
	case err != nil:
		return 0, "", readError(err)
	}
	line, ok := bytes.CutSuffix(line, []byte("\r\n"))
	if !ok || len(line) > maxHeader {
		return 0, "", malformed("malformed chunk header")
	}
	hex, extension, _ := bytes.Cut(line, []byte(";"))
	if size, err = parseSize(hex); err != nil {
		return 0, "", err
	}
	if value, ok := bytes.CutPrefix(extension, []byte("chunk-signature=")); ok && cr.verifier != nil {
		signature = string(value)
	}
	return size, signature, nil
}

// parseSize parses the size of a chunk: at most 15 hexadecimal digits, or 60 bits, so that adding it cannot overflow.
func parseSize(digits []byte) (int64, error) {
	n, err := strconv.ParseUint(string(digits), 16, 60)
	if err != nil || len(digits) > 15 {
		return 0, malformed("malformed chunk size")
	}
	return int64(n), nil
}

// finish processes the end of the body: the signature of the last chunk, the trailer, the length.
func (cr *chunkReader) finish() error {
	cr.done = true
	if err := cr.verifyChunk(); err != nil {
		return err
	}
	if cr.total != cr.claims.size {
		return lengthMismatch(cr.claims.size, cr.total)
	}
	rest, err := io.ReadAll(io.LimitReader(cr.r, maxTrailers+1))
	switch {
	case err != nil:
		return readError(err)
	case len(rest) > maxTrailers:
		return malformed("trailer too long")
	case !cr.claims.allowsTrailer && len(bytes.TrimSpace(rest)) > 0:
		return malformed("bytes after the last chunk")
	case !cr.claims.allowsTrailer:
		return nil
	}
	return cr.readTrailers(rest)
}

// trailerSignature is the name of the last line of a signed trailer.
const trailerSignature = "x-amz-trailer-signature"

// readTrailers parses and verifies the lines of the form name:value that follow the last chunk.
func (cr *chunkReader) readTrailers(rest []byte) error {
	signature := ""
	for line := range bytes.SplitSeq(rest, []byte("\n")) {
		line = bytes.TrimSpace(line)
		if len(line) == 0 {
			continue
		}
		name, value, ok := strings.Cut(string(line), ":")
		name = strings.ToLower(strings.TrimSpace(name))
		value = strings.TrimSpace(value)
		_, twice := cr.trailers[name]
		afterSignature := signature != "" // which must be the last line
		switch {
		case !ok, twice, afterSignature:
			return s3err.MalformedTrailerError
		case name == trailerSignature:
			signature = value
		default:
			cr.addTrailer(name, value)
		}
	}
	return cr.verifyTrailer(signature)
}

// addTrailer records a line of the trailer, also in the canonical form that its signature covers.
func (cr *chunkReader) addTrailer(name, value string) {
	if cr.trailers == nil {
		cr.trailers = make(map[string]string, 1)
	}
	cr.trailers[name] = value
	cr.canonicalTrailer = append(cr.canonicalTrailer, name...)
	cr.canonicalTrailer = append(cr.canonicalTrailer, ':')
	cr.canonicalTrailer = append(cr.canonicalTrailer, value...)
	cr.canonicalTrailer = append(cr.canonicalTrailer, '\n')
}

// verifyTrailer checks the signature of the trailer, and that it contains exactly what the
// headers announced.
func (cr *chunkReader) verifyTrailer(signature string) error {
	announced := 0 // the number of lines: x-amz-trailer names at most one checksum
	if t := cr.claims.trailerAlgorithm; t != nil {
		announced = 1
		if _, ok := cr.trailers[strings.ToLower(t.header)]; !ok {
			return s3err.MalformedTrailerError
		}
	}
	if len(cr.trailers) != announced {
		return s3err.MalformedTrailerError
	}
	// There is no signature to check if we have no secret key (in open mode, or for an anonymous caller), or if the
	// client has declared the body unsigned.
	if cr.verifier == nil || !cr.claims.signed {
		return nil
	}
	if signature == "" {
		return s3err.MalformedTrailerError
	}
	sum := sha256.Sum256(cr.canonicalTrailer)
	return cr.verifier.Trailer(sum[:], signature)
}

// trailer returns the value of the announced checksum.
func (cr *chunkReader) trailer() string {
	return cr.trailers[strings.ToLower(cr.claims.trailerAlgorithm.header)]
}

// malformed returns the error for invalid aws-chunked encoding.
func malformed(why string) error {
	return s3err.IncompleteBody.With("The request body terminated unexpectedly").Wrap(errors.New(why))
}

// lengthMismatch returns the error for a body of another length than announced.
func lengthMismatch(want, got int64) error {
	return s3err.IncompleteBody.
		WithField("NumberBytesExpected", strconv.FormatInt(want, 10)).
		WithField("NumberBytesProvided", strconv.FormatInt(got, 10))
}
