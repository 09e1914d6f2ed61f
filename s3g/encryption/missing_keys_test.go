package encryption

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse/ssetest"
)

func TestOnlyFailedWritesExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var k Service
		k.failed.add(client.DataKey{KeyID: "lost", InVault: true, Wrapped: []byte("vault:v1:x")}, "")
		k.failed.add(client.DataKey{KeyID: "retired", InVault: true}, "")
		for range 10 {
			k.failed.add(client.DataKey{KeyID: "busy", InVault: true}, "")
			time.Sleep(time.Minute)
		}
		if got := k.MissingKeys(); !slices.Equal(got, []string{"busy", "lost"}) {
			t.Error(got)
		}
	})
}

func TestFailingDefaultKeyOfABucketIsReported(t *testing.T) {
	vault, err := sse.NewVault(ssetest.Vault(t, false))
	if err != nil {
		t.Fatal(err)
	}
	k := New(MasterKeys{KMS: vault}, nil, nil)
	bucket := client.Bucket{Encryption: &client.DefaultEncryption{Algorithm: "aws:kms", KeyID: "of-bucket"}}
	for _, spec := range []Spec{DefaultEncryption(bucket), {Algorithm: "aws:kms", KeyID: "of-request"}} {
		if _, err := k.NewEncrypter(t.Context(), spec); err == nil {
			t.Fatalf("Vault has the key %s", spec.KeyID)
		}
	}
	if got := k.MissingKeys(); !slices.Equal(got, []string{"of-bucket"}) {
		t.Error(got)
	}
}
