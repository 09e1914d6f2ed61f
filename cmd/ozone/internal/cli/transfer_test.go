package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// Replacing a private file must not make its new content readable for others.
func TestWriteFileKeepsAFilePrivate(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(file, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := WriteFile(file, true, func(w io.Writer) error {
		_, err := io.WriteString(w, "newer")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode() != 0o600 {
		t.Errorf("mode: got %v, want -rw-------", info.Mode())
	}
	if info.Size() != 5 {
		t.Errorf("size: got %v, want 5", info.Size())
	}
}

// Plain text must not reach the disks of a bucket that encrypts, so it must not even be read.
func TestPutKeyStoresNoPlainText(t *testing.T) {
	c := standalone.ClientOf(ozonetest.Start(t))
	bucket, err := c.CreateBucket(t.Context(), client.CreateBucketOptions{Volume: "s3v", Bucket: "bucket", S3: true})
	if err == nil {
		change := client.BucketChange{Encryption: &client.DefaultEncryption{Algorithm: "AES256"}}
		_, err = c.SetBucket(t.Context(), bucket.Ref(), change, "")
	}
	if err != nil {
		t.Fatal(err)
	}
	ref, body := client.KeyRef{BucketRef: bucket.Ref(), Key: "key"}, strings.NewReader("plain text")
	err = PutKey(t.Context(), Cluster{Client: c}, ref, body, client.PutOptions{})
	if ozerr.CodeOf(err) != ozerr.EncryptionRequired {
		t.Errorf("PutKey: got error %v, want %v", err, ozerr.EncryptionRequired)
	}
	if int64(body.Len()) != body.Size() {
		t.Errorf("unread bytes: got %v, want all %v", body.Len(), body.Size())
	}
}
