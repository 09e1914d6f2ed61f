package withstore

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// expansion describes an encryption that stores every byte twice: chunks of 1 byte with 1
// additional byte.
func expansion(salt string) *client.Encryption {
	return &client.Encryption{
		Kind: "SSE-C", Algorithm: "AES256", WrappedKey: []byte("key"), CustomerKeyMD5: "md5",
		Chunk: 1, Overhead: 1, Salt: []byte(salt),
	}
}

func doubled(s string) string {
	var b strings.Builder
	for i := range len(s) {
		b.WriteString(s[i:i+1] + s[i:i+1])
	}
	return b.String()
}

// digestsOf returns a Finish function that returns the plain size.
func digestsOf(size int) func(int64) (client.Digests, error) {
	return func(int64) (client.Digests, error) {
		return client.Digests{ETag: fmt.Sprintf("%032x", size), Size: int64(size)}, nil
	}
}

// encryption checks that sizes are those of the plain bytes, and that reads return the stored bytes.
func encryption(t *testing.T, f *fixture) {
	e := expansion("salt")
	put := func(key, body string, size int) (client.Object, error) {
		return f.PutObject(f.ctx, f.ref(key), strings.NewReader(doubled(body)), client.PutOptions{Encryption: e, Finish: digestsOf(size)})
	}
	if _, err := put("wrong", "abc", 4); !errors.Is(err, ozerr.InvalidRequest) {
		t.Errorf("stored bytes that don't fit the size: %v", err)
	}
	made, err := put("k", "abcdef", 6)
	f.must(err)
	o, err := f.GetObject(f.ctx, f.ref("k"), "")
	f.must(err)
	for _, o := range []client.Object{made, o} {
		switch {
		case o.Size != 6:
			t.Errorf("size: got %d, want 6", o.Size)
		case o.StoredSize() != 12:
			t.Errorf("stored size: got %d, want 12", o.StoredSize())
		case o.Encryption == nil:
			t.Errorf("got %+v, want an encrypted object", o)
		case o.Encryption.CustomerKeyMD5 != "md5":
			t.Errorf("MD5 of the key: got %q, want %q", o.Encryption.CustomerKeyMD5, "md5")
		case string(o.Encryption.Salt) != "salt":
			t.Errorf("salt: got %q, want %q", string(o.Encryption.Salt), "salt")
		}
	}
	for _, r := range [][2]int64{{0, -1}, {0, 12}, {3, 5}, {11, 10}, {12, 1}} {
		want := doubled("abcdef")[r[0]:]
		if n := r[1]; n >= 0 && n < int64(len(want)) {
			want = want[:n]
		}
		if got := f.read(o, r[0], r[1]); got != want {
			t.Errorf("read %v: %q, want %q", r, got, want)
		}
	}
	_, err = put("empty", "", 0)
	f.must(err)
	encryptedCopy(t, f, o)
	encryptedUpload(t, f)
}

func encryptedCopy(t *testing.T, f *fixture, o client.Object) {
	anew := expansion("salt")
	anew.Kind, anew.WrappedKey = "SSE-S3", []byte("wrapped anew")
	options := client.CopyOptions{Encryption: anew}
	_, err := f.CopyObject(f.ctx, f.ref("k"), f.ref("copy"), options)
	f.wants(err, ozerr.InvalidRequest) // no version or generation identifies the source
	options.SourceCondition.IfGeneration = o.Generation
	_, err = f.CopyObject(f.ctx, f.ref("k"), f.ref("copy"), options)
	f.must(err)
	copied, err := f.GetObject(f.ctx, f.ref("copy"), "")
	f.must(err)
	switch e := copied.Encryption; {
	case e == nil:
		t.Errorf("got %+v, want an encrypted copy", copied)
	case e.Kind != "SSE-S3":
		t.Errorf("kind: got %q, want %q", e.Kind, "SSE-S3")
	case string(e.WrappedKey) != "wrapped anew":
		t.Errorf("wrapped key: got %q, want %q", string(e.WrappedKey), "wrapped anew")
	case f.read(copied, 0, -1) != f.read(o, 0, -1):
		t.Errorf("stored bytes: got %v, want %v", f.read(copied, 0, -1), f.read(o, 0, -1))
	}
}

func encryptedUpload(t *testing.T, f *fixture) {
	up, err := f.CreateUpload(f.ctx, f.ref("up"), client.UploadOptions{Encryption: expansion("")})
	f.must(err)
	ref := client.UploadRef{KeyRef: f.ref("up"), ID: up.ID}
	again, err := f.GetUpload(f.ctx, ref)
	f.must(err)
	switch {
	case up.Encryption == nil:
		t.Errorf("CreateUpload: got %+v, want an encrypted upload", up)
	case again.Encryption == nil:
		t.Errorf("GetUpload: got %+v, want an encrypted upload", again)
	case again.Encryption.CustomerKeyMD5 != "md5":
		t.Errorf("MD5 of the key: got %q, want %q", again.Encryption.CustomerKeyMD5, "md5")
	}
	body := strings.Repeat("0123456789", 5<<20/10)
	put := func(number int, body, salt string) error {
		_, err := f.PutPart(f.ctx, ref, number, io.Reader(strings.NewReader(doubled(body))), client.PutOptions{Encryption: expansion(salt), Finish: digestsOf(len(body))})
		return err
	}
	f.wants(put(1, "x", ""), ozerr.InvalidRequest) // a part without salt
	f.must(put(1, body, "s1"))
	f.must(put(2, "tail", "s2"))
	_, err = f.CompleteUpload(f.ctx, ref, []client.Part{
		{Number: 1, ETag: fmt.Sprintf("%032x", len(body))}, {Number: 2, ETag: fmt.Sprintf("%032x", 4)},
	}, client.CompleteOptions{ExpectedSize: int64(len(body)) + 4})
	f.must(err)
	o, err := f.GetObject(f.ctx, f.ref("up"), "")
	f.must(err)
	stored, err := o.Parts.All(f.ctx)
	switch {
	case err != nil:
		t.Errorf("listing the parts: %v", err)
	case o.Size != int64(len(body))+4:
		t.Errorf("size: got %v, want %v", o.Size, int64(len(body))+4)
	case o.StoredSize() != 2*o.Size:
		t.Errorf("stored size: got %v, want %v", o.StoredSize(), 2*o.Size)
	case len(stored) != 2:
		t.Errorf("parts: got %d, want 2", len(stored))
	case string(stored[1].Salt) != "s2":
		t.Errorf("salt of the second part: got %q, want %q", string(stored[1].Salt), "s2")
	}
	if got := f.read(o, 2*int64(len(body))-2, 4); got != "99tt" {
		t.Errorf("at the joint: %q", got)
	}
}
