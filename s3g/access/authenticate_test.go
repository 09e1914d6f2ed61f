package access

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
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
