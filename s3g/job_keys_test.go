package s3g_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// A CI makes 5,000 keys a day, each with a policy, for an hour. Only the gateway's clock runs, so om's daily budget
// gets no refill.
func TestAKeyForEachJob(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	testenv.WithoutRace(t)
	jobs := 5000
	if testenv.Quick() {
		jobs = 280 // more than fit into a user's document
	}
	store := standalone.ClientOf(ozonetest.Start(t, ozonetest.Secure()))
	now := time.Now()
	service, err := iam.New(store, iam.Config{Now: func() time.Time { return now }}, store.Credential)
	if err != nil {
		t.Fatal(err)
	}
	ctx := client.WithOrigin(t.Context(), client.Origin{Actor: "ci", AccessKey: "ci"})
	if _, err := service.Directory().CreateUser(ctx, iam.Identity{Name: "ci"}); err != nil {
		t.Fatal(err)
	}
	for job := range jobs {
		policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:ListBucket",`+
			`"s3:GetBucketLocation","s3:ListBucketMultipartUploads"],"Resource":["arn:aws:s3:::job%d"]},`+
			`{"Effect":"Allow","Action":["s3:GetObject","s3:PutObject","s3:DeleteObject","s3:AbortMultipartUpload"],`+
			`"Resource":["arn:aws:s3:::job%[1]d/*"]}]}`, job)
		details := iam.AccessKeyDetails{Policy: policy, Expires: now.Add(time.Hour).Truncate(time.Second)}
		if err := service.AddAccessKey(ctx, "ci", iam.NewAccessKey(), details); err != nil {
			t.Fatalf("job %d: %v", job, err)
		}
		now = now.Add(24 * time.Hour / 5000)
	}

	// A revocation needs the documents from before and after each change.
	recorded := 0
	_, err = store.VisitIAMHistory(ctx, time.Time{}, func(_ *ompb.Author, change *ompb.IAMChange) {
		for _, id := range change.NewSecrets {
			if strings.Contains(string(change.After.Content), id) && !strings.Contains(string(change.Before.Content), id) {
				recorded++
			}
		}
	})
	if err != nil || recorded != jobs {
		t.Errorf("the history shows %d new keys, want %d (%v)", recorded, jobs, err)
	}
}
