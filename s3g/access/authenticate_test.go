package access

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access/guessing"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// For the conditions of policies, time passes during an endless response, but its signature does not get older.
func TestConditionKeysOfAnEndlessResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &request.Request{Start: time.Now(), Auth: sigv4.Auth{Date: time.Now().Add(-time.Second)}}
		time.Sleep(time.Hour)
		again, err := new(Control).AuthenticateAgain(r)
		if err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]string{
			"aws:epochtime": strconv.FormatInt(time.Now().Unix(), 10), "s3:signatureage": "1000",
		} {
			if got := (&ConditionKeys{R: again}).Values(name); !slices.Equal(got, []string{want}) {
				t.Errorf("%s is %q, want %s", name, got, want)
			}
		}
	})
}

// slowStore takes so long to find a secret that the cache never has a fresh one.
type slowStore struct{ storage.Store }

func (slowStore) Credential(_ context.Context, accessKey string) (client.Credential, error) {
	time.Sleep(2 * time.Second)
	return client.Credential{User: accessKey, Secret: "secret"}, nil
}

func (slowStore) IAM(context.Context, uint64) (client.IAMChanges, error) {
	return client.IAMChanges{}, nil
}

func TestWrongSignatureIsRetriedOnceIfOMIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control, err := New(Security{Secure: true}, slowStore{}, guessing.NewBrake(1, zerolog.Nop()))
		if err != nil {
			t.Fatal(err)
		}
		r := &request.Request{Request: new(http.Request), Start: time.Now(), Auth: sigv4.Auth{AccessKey: "alice"}}
		wrong := errors.New("wrong signature")
		attempts := 0
		err = control.Identify(r, "", func(string) error {
			attempts++
			if attempts == 10 {
				t.Fatal("attempts: got 10 and no end, want 2")
			}
			return wrong
		})
		if !errors.Is(err, wrong) {
			t.Errorf("error: got %v, want %v", err, wrong)
		}
		if attempts != 2 {
			t.Errorf("attempts: got %d, want 2", attempts)
		}
	})
}
