package s3g_test

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"testing"
)

func crc32Of(text string) string {
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte(text))))
}

// withChecksum adds the header with which a read asks for the checksum.
func withChecksum(header ...string) []string {
	return append([]string{"X-Amz-Checksum-Mode", "ENABLED"}, header...)
}

// uploadParts begins an upload with these parts. It returns the URL and the document that complete the upload.
func uploadParts(t *testing.T, object, algorithm string, parts map[int]string) (upload, doc string) {
	upload = object + "?uploadId=" + createUpload(t, object, "X-Amz-Checksum-Algorithm", algorithm)
	for _, n := range slices.Sorted(maps.Keys(parts)) {
		h, _ := expect(t, "PUT", fmt.Sprint(upload, "&partNumber=", n), parts[n], 200, "")
		doc += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag><Checksum%s>%s</Checksum%[3]s></Part>",
			n, h.Get("ETag"), algorithm, h.Get("X-Amz-Checksum-"+algorithm))
	}
	return upload, "<CompleteMultipartUpload>" + doc + "</CompleteMultipartUpload>"
}

// A digest that is right, or that the gateway adds, never excuses another one that is wrong.
func TestEveryDigestOfEveryWriteIsCompared(t *testing.T) {
	_, bucket := serveSSE(t)
	expect(t, "PUT", bucket+"/k", "a", 200, "")
	id := createUpload(t, bucket+"/parts", "X-Amz-Checksum-Algorithm", "CRC64NVME")
	trailer := []string{"Content-Encoding", "aws-chunked", "X-Amz-Trailer", "x-amz-checksum-crc32",
		"X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "X-Amz-Decoded-Content-Length", "3"}
	for path, header := range map[string][]string{
		"/new": nil, "/encrypted": {sseName, "AES256"}, "/k": {"X-Amz-Write-Offset-Bytes", "1"},
		"/parts?partNumber=1&uploadId=" + id: nil,
	} {
		for md5, crc := range map[string]string{digestOf("abc"): crc32Of("other"), digestOf("other"): crc32Of("abc")} {
			header := append(header, "Content-MD5", md5)
			expect(t, "PUT", bucket+path, "abc", 400, "BadDigest", append(header, "X-Amz-Checksum-Crc32", crc)...)
			expect(t, "PUT", bucket+path, "3\r\nabc\r\n0\r\nx-amz-checksum-crc32:"+crc+"\r\n\r\n", 400, "BadDigest",
				append(header, trailer...)...)
		}
	}
	for algorithm, size := range map[string]int{"CRC32": 4, "CRC64NVME": 8, "SHA256": 32, "SHA512": 64, "MD5": 16} {
		upload, doc := uploadParts(t, bucket+"/"+algorithm, algorithm, map[int]string{1: "abc"})
		wrong := base64.StdEncoding.EncodeToString(make([]byte, size))
		_, answer := expect(t, "POST", upload, doc, 400, "BadDigest", "X-Amz-Checksum-"+algorithm, wrong)
		if !strings.Contains(answer, "The "+algorithm+" you specified") {
			t.Errorf("the error does not name %s: %s", algorithm, answer)
		}
		expect(t, "POST", upload, doc, 200, "")
	}
}

func TestDigestsDescribeTheBytesOfTheResponse(t *testing.T) {
	_, bucket := serveSSE(t)
	const name = "X-Amz-Checksum-Crc32"
	whole, none := []string{name, crc32Of("abc")}, []string{name, ""}
	upload, doc := uploadParts(t, bucket+"/parts", "CRC32", map[int]string{1: "abc"})
	expect(t, "POST", upload, doc, 200, "")
	script(t, bucket, []step{
		{do: "PUT /k", header: []string{name, crc32Of("ab")}, body: "ab", status: 200},
		{do: "PUT /k", header: []string{"X-Amz-Write-Offset-Bytes", "2"}, body: "c", status: 200},
		{do: "GET /k", header: withChecksum(), status: 200, wantHeader: whole},
		{do: "GET /k", header: withChecksum("Range", "bytes=0-2"), status: 206, wantHeader: whole},
		{do: "GET /k", header: withChecksum("Range", "bytes=0-1"), status: 206, wantHeader: none},
		{do: "GET /k", header: withChecksum("Range", "bytes=1-2"), status: 206, wantHeader: none},
		{do: "PUT /copy", header: copyFrom("parts", []string{"X-Amz-Checksum-Algorithm", "CRC32"}), status: 200},
		{do: "GET /copy", header: withChecksum(), status: 200, wantHeader: whole},
		{do: "PUT /imported", header: replicaOf("2001-01-01T00:00:00Z", "X-Minio-Source-Etag", md5Hex("opaque")),
			body: "abc", status: 200},
		{do: "PUT /u?partNumber=1&uploadId=" + createUpload(t, bucket+"/u"), header: copyFrom("imported"),
			status: 200, has: []string{md5Hex("abc")}},
	})
}
