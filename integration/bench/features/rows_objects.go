package features

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"net/http"
	"slices"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// objectRows send one request at a time, for one object.
func objectRows() []row {
	const sse, http1 = "X-Amz-Server-Side-Encryption", "our HTTP/1.1"
	smallObject, largeObject := flat(40, kib), linear(80, mib)
	sseS3, sseKMS := []string{sse, "AES256"}, []string{sse, "aws:kms", sse + "-Aws-Kms-Key-Id", "key1"}
	customerKey := noise(32, 0)
	sseC := []string{sse + "-Customer-Algorithm", "AES256", sse + "-Customer-Key-Md5", md5Of(customerKey),
		sse + "-Customer-Key", base64.StdEncoding.EncodeToString(customerKey)}
	crc64NVME := func() hash.Hash { return crc64.New(crc64.MakeTable(0x9a6c9329ac4bc9b5)) }
	crc32IEEE := func() hash.Hash { return crc32.NewIEEE() }
	return []row{
		newRow("put-small", smallObject, minio, puts()),
		newRow("put-large", largeObject, minio, puts()),
		newRow("get-small", smallObject, minio, putObject(), gets()),
		newRow("get-large", largeObject, minio, putObject(), gets()),
		newRow("put-signed-payload", largeObject, minio, putsSigned),
		newRow("put-trailer-crc32", largeObject, minio, putsWithTrailer("crc32", crc32IEEE)),
		newRow("put-trailer-crc64nvme", largeObject, minio, putsWithTrailer("crc64nvme", crc64NVME)),
		newRow("copy-large", largeObject, minio, fill, copies()),
		newRow("copy-encrypting", largeObject, minio, fill, copies(sseS3...)).with(sseKeys),
		newRow("sse-kms-put-small", smallObject, minio, puts(sseKMS...)).with(sseKeys),
		newRow("sse-s3-get-large", largeObject, minio, putObject(sseS3...), gets()).with(sseKeys),
		newRow("sse-c-put-large", largeObject, minio, putsEncrypted(sseC)).with(https),
		newRow("sse-c-get-large", largeObject, minio, putObject(sseC...), gets(sseC...)).with(https),
		newRow("https-get-large", largeObject, minio, putObject(), gets()).with(https),
		newRow("https-connect", smallObject, minio, putObject(), repeated(getAndDisconnect)).with(https),
		newRow("http2-get-small", smallObject, http1, onOurSide(useHTTP2), putObject(), gets()).with(https),
		newRow("http2-get-large", largeObject, http1, onOurSide(useHTTP2), putObject(), gets()).with(https),
		newRow("http2-put-large", largeObject, http1, onOurSide(useHTTP2), puts()).with(https),
		newRow("append", flat(5000, "appends"), "our PUT", bySide(inOrder(appendContent, appends), puts())),
		newRow("get-appended", linear(5000, "appends"), "our GET of one PUT",
			bySide(appendContent, putObject()), gets()),
	}
}

// putObject stores all bytes of the content with one PUT.
func putObject(headers ...string) step {
	return func(t *trial) error { return t.put(t.path(0), noise(t.content().Bytes, 0), headers...) }
}

func gets(headers ...string) step {
	return repeated(func(t *trial) error { return t.get(t.path(0), t.content().Bytes, headers...) })
}

func getAndDisconnect(t *trial) error {
	defer t.s3.HTTP.CloseIdleConnections()
	return t.get(t.path(0), t.objectSize())
}

// timePuts times uploads to new keys. The body is an object in any encoding.
func (t *trial) timePuts(body []byte, headers ...string) error {
	return t.repeat(func(i int) error { return t.put(t.path(i), body, headers...) })
}

func puts(headers ...string) step {
	return func(t *trial) error {
		return cmp.Or(t.timePuts(noise(t.objectSize(), 0), headers...), t.expectSize(t.path(0), t.objectSize()))
	}
}

// putsEncrypted is puts for an object that only the customer's key can read.
func putsEncrypted(sseC []string) step {
	return func(t *trial) error {
		return cmp.Or(t.timePuts(noise(t.objectSize(), 0), sseC...), t.expectSize(t.path(0), t.objectSize(), sseC...))
	}
}

func putsSigned(t *trial) error {
	sum := sha256.Sum256(noise(t.objectSize(), 0))
	return puts(s3raw.PayloadHash, hex.EncodeToString(sum[:]))(t)
}

// putsWithTrailer sends aws-chunked with a trailing checksum, as current SDKs do.
func putsWithTrailer(algorithm string, newHash func() hash.Hash) step {
	return func(t *trial) error {
		var body bytes.Buffer
		sum, trailer := newHash(), "x-amz-checksum-"+algorithm
		for chunk := range slices.Chunk(noise(t.objectSize(), 0), 64<<10) {
			sum.Write(chunk)
			fmt.Fprintf(&body, "%x\r\n%s\r\n", len(chunk), chunk)
		}
		fmt.Fprintf(&body, "0\r\n%s:%s\r\n\r\n", trailer, base64.StdEncoding.EncodeToString(sum.Sum(nil)))
		err := t.timePuts(body.Bytes(), s3raw.PayloadHash, "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
			"Content-Encoding", "aws-chunked", "X-Amz-Trailer", trailer,
			"X-Amz-Decoded-Content-Length", fmt.Sprint(t.objectSize()))
		return cmp.Or(err, t.expectSize(t.path(0), t.objectSize()))
	}
}

func copies(headers ...string) step {
	return func(t *trial) error {
		headers := append([]string{"X-Amz-Copy-Source", t.path(0)}, headers...)
		err := t.repeat(func(i int) error { return t.call(http.MethodPut, t.path(1+i), headers...) })
		return cmp.Or(err, t.expectSize(t.path(1), t.objectSize()))
	}
}

// useHTTP2 gives the trial a client that speaks nothing else.
func useHTTP2(t *trial) error {
	transport := t.s3.HTTP.Transport.(*http.Transport).Clone()
	transport.Protocols = new(http.Protocols)
	transport.Protocols.SetHTTP2(true)
	t.s3 = newClient(t.store.Endpoint)
	t.s3.HTTP.Transport = transport
	return nil
}

func (t *trial) appendBlock(i int) error {
	return t.put(t.path(0), noise(meter.Small, i), "X-Amz-Write-Offset-Bytes", fmt.Sprint(i*meter.Small))
}

// appendContent builds one object from n appends.
func appendContent(t *trial) error {
	for i := range t.n {
		if err := t.appendBlock(i); err != nil {
			return err
		}
	}
	return nil
}

// appends goes on after appendContent. The store refuses an offset unless all earlier appends have arrived.
func appends(t *trial) error {
	return t.repeat(func(i int) error { return t.appendBlock(t.n + i) })
}
