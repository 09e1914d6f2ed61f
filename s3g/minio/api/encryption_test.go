package api

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/secure-io/sio-go"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestCipher(t *testing.T) {
	testenv.Medium(t)
	for _, text := range []string{"", `{"a":1}`, string(bytes.Repeat([]byte("x"), 3*sio.BufSize+1))} {
		sealed, err := Encrypt("secret", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Decrypt("secret", sealed); err != nil {
			t.Errorf("%d bytes: %v", len(text), err)
		} else if string(got) != text {
			t.Errorf("%d bytes: got %d bytes that differ from the text", len(text), len(got))
		}
		changed := bytes.Clone(sealed)
		changed[len(changed)-1]++
		for name, tc := range map[string]struct {
			secret string
			sealed []byte
		}{"another secret": {"other", sealed}, "changed": {"secret", changed}, "truncated": {"secret", sealed[:headSize+1]}, "empty": {"secret", nil}} {
			if got, err := Decrypt(tc.secret, tc.sealed); !errors.Is(err, ErrSecret) {
				t.Errorf("%s: %q, %v", name, got, err)
			}
		}
	}
}

// The documents were created by MinIO's client, which chooses the algorithm by its processor.
func TestRecordedDocuments(t *testing.T) {
	testenv.Medium(t)
	for _, name := range []string{"aes", "chacha"} {
		sealed, err := os.ReadFile("testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		want := `{"secretKey":"password1","status":"enabled"}`
		if got, err := Decrypt("secret-password", sealed); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if string(got) != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
