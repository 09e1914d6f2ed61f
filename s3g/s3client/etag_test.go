package s3client

import (
	"encoding/hex"
	"net/http"
	"testing"
)

func TestOnlySomeETagsAreMD5s(t *testing.T) {
	const sum = "5d41402abc4b2a76b9719d911017c592"
	for _, row := range []struct {
		etag   string
		header http.Header
		want   string
	}{
		{sum, nil, sum},
		{sum, http.Header{EncryptionHeader: {"AES256"}}, sum},
		{sum, http.Header{EncryptionHeader: {"aws:kms"}}, ""},
		{sum, http.Header{EncryptionHeader: {"aws:kms:dsse"}}, ""},
		{sum, http.Header{"X-Amz-Server-Side-Encryption-Customer-Algorithm": {"AES256"}}, ""},
		{sum + "-2", nil, ""},
		{sum[:30] + "-2", nil, ""},
		{sum + "00", nil, ""},
	} {
		if got := hex.EncodeToString(MD5In(row.etag, row.header)); got != row.want {
			t.Errorf("MD5In(%q, %v) = %q, want %q", row.etag, row.header, got, row.want)
		}
	}
}
