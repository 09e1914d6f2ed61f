package s3g_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// A write that ignored its condition would overwrite or delete what the client wants to keep.
func TestNoWriteIgnoresACondition(t *testing.T) {
	store := ozonetest.Start(t)
	s3 := s3raw.New(store.Endpoint())
	s3.MustPut(t, "/bucket", nil)
	s3.MustPut(t, "/bucket/source", []byte("source"))
	s3.MustPut(t, "/bucket/target", []byte("target"))
	id, err := s3.CreateUpload("/bucket/target")
	if err != nil {
		t.Fatal(err)
	}
	etag, err := s3.PutPart("/bucket/target", id, 1, []byte("part"))
	if err != nil {
		t.Fatal(err)
	}

	type write struct {
		op, body string
		header   []string
	}
	const deletion = "<Delete><Object><Key>target</Key></Object></Delete>"
	const form = "--x\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\ntarget\r\n" +
		"--x\r\nContent-Disposition: form-data; name=\"file\"\r\n\r\nnew\r\n--x--\r\n"
	upload := "/bucket/target?uploadId=" + id
	copies := []string{"X-Amz-Copy-Source", "bucket/source"}
	var (
		put      = write{"PUT /bucket/target", "new", nil}
		extend   = write{"PUT /bucket/target", "new", []string{"X-Amz-Write-Offset-Bytes", "6"}}
		copyAll  = write{"PUT /bucket/target", "", copies}
		begin    = write{"POST /bucket/target?uploads", "", nil}
		putPart  = write{"PUT " + upload + "&partNumber=2", "new", nil}
		copyPart = write{"PUT " + upload + "&partNumber=2", "", copies}
		complete = write{"POST " + upload, string(s3raw.CompleteBody([]string{etag})), nil}
		rename   = write{"PUT /bucket/target?renameObject", "", []string{"X-Amz-Rename-Source", "source"}}
		remove   = write{"DELETE /bucket/target", "", nil}
		post     = write{"POST /bucket", form, []string{"Content-Type", "multipart/form-data; boundary=x"}}
	)
	expect := func(status int, w write, condition ...string) {
		t.Helper()
		method, path, _ := strings.Cut(w.op, " ")
		header := slices.Concat(w.header, condition)
		if err := s3.Do(t.Context(), method, path, []byte(w.body), header...).Expect(status); err != nil {
			t.Errorf("%s %q: %v", w.op, header, err)
		}
	}

	const past, future = "Wed, 03 Jun 2020 08:00:00 GMT", "Fri, 01 Jan 2100 08:00:00 GMT"
	const noDate = "2020-06-03 08:00:00+00:00"
	for _, w := range []write{put, extend, copyAll, begin, putPart, copyPart, complete, rename, remove} {
		expect(412, w, "If-Match", `"other"`)
		expect(412, w, "If-None-Match", "*")
		expect(412, w, "If-Unmodified-Since", past)
		expect(412, w, "If-Modified-Since", future)
		expect(400, w, "If-Unmodified-Since", noDate)
		expect(400, w, "If-Modified-Since", "")
		expect(400, w, "If-Unmodified-Since", future, "If-Unmodified-Since", past)
		expect(501, w, "If-Range", past)
	}
	for _, w := range []write{copyAll, copyPart} {
		expect(400, w, "X-Amz-Copy-Source-If-Unmodified-Since", noDate)
		expect(400, w, "X-Amz-Copy-Source-If-Modified-Since", "Wed Jun  3 08:00:00 CEST 2020")
		expect(400, w, "X-Amz-Copy-Source-If-None-Match", "")
		expect(501, w, "X-Amz-Rename-Source-If-Match", `"other"`)
	}
	expect(400, rename, "X-Amz-Rename-Source-If-Unmodified-Since", noDate)
	expect(412, rename, "X-Amz-Rename-Source-If-Modified-Since", future)
	expect(400, remove, "X-Amz-If-Match-Size", "")
	expect(501, put, "X-Amz-If-Match-Size", "1")
	expect(501, put, "X-Amz-Copy-Source-If-Match", `"other"`)
	for _, w := range []write{
		post,
		{"POST /bucket?delete", deletion, []string{"Content-MD5", contentMD5(deletion)}},
		{"DELETE " + upload, "", nil},
		{"DELETE /bucket/target?tagging", "", nil},
		{"PUT /bucket/target?acl", "", []string{"X-Amz-Acl", "public-read"}},
		{"PUT /other", "", nil},
		{"DELETE /bucket", "", nil},
	} {
		expect(501, w, "If-Match", `"other"`)
		expect(501, w, "If-Unmodified-Since", past)
	}
	expect(501, write{"DELETE /bucket?cors", "", nil}, "If-Unmodified-Since", past)
	post.body = "--x\r\nContent-Disposition: form-data; name=\"If-None-Match\"\r\n\r\n*\r\n" + form
	expect(501, post)
	s3.MustGet(t, "/bucket/source", []byte("source"))
	s3.MustGet(t, "/bucket/target", []byte("target"))

	expect(404, write{"POST /bucket/new?uploads", "", nil}, "If-Match", "*")
	expect(200, write{"POST /bucket/new?uploads", "", nil}, "If-None-Match", "*")
	expect(200, begin, "X-Amz-Copy-Source-If-Match", `"other"`)
	expect(200, write{"GET /bucket/target", "", nil}, "If-Unmodified-Since", noDate)
	for _, w := range []write{extend, put, copyAll, begin, putPart, copyPart, complete, rename} {
		expect(200, w, "If-Unmodified-Since", future, "If-Modified-Since", past)
	}
	expect(204, remove, "If-Unmodified-Since", future)
}

// The answer to a condition on the ETag tells something about the content.
func TestConditionOfPartNeedsTheRightToRead(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	w.ok("root", "PUT /bucket/k", "secret")
	writer := w.clerk("s3:PutObject")
	part := "PUT /bucket/k?partNumber=1&uploadId=" +
		between(w.ok(writer, "POST /bucket/k?uploads", ""), "<UploadId>", "</UploadId>")
	w.denied(writer, part, "", "If-Match", `"guessed"`)
	w.ok(writer, part, "", "If-Match", "*")
}
