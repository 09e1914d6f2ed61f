package replication_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
	"github.com/mini-ozone/mini-ozone/standalone"
)

func code(err error) string {
	if e, ok := errors.AsType[smithy.APIError](err); ok {
		return e.ErrorCode()
	}
	return fmt.Sprint(err)
}

// TestRulesOfAWS: the owner of a bucket chooses with AWS's rules what goes to a target, and cannot register one.
func TestRulesOfAWS(t *testing.T) {
	t.Parallel()
	admin, to := ozone(t), ozone(t).create(true)
	ctx, secret := t.Context(), admin.store.Secret(t, "owner")
	from := siteAt(t, admin.url, "owner", secret).create(true)
	from.store = admin.store
	sdk := s3.New(s3.Options{BaseEndpoint: &from.url, UsePathStyle: true, Region: "us-east-1",
		Credentials: credentials.NewStaticCredentialsProvider("owner", secret, "")})
	rule := types.ReplicationRule{ID: aws.String("public"), Status: "Enabled", Priority: aws.Int32(1),
		DeleteMarkerReplication: &types.DeleteMarkerReplication{Status: "Disabled"},
		Destination:             &types.Destination{Bucket: aws.String("arn:aws:s3:::" + bucket)},
		Filter: &types.ReplicationRuleFilter{And: &types.ReplicationRuleAndOperator{Prefix: aws.String("a/"),
			Tags: []types.Tag{{Key: aws.String("public"), Value: aws.String("yes")}}}}}
	put := func(rules ...types.ReplicationRule) string {
		_, err := sdk.PutBucketReplication(ctx, &s3.PutBucketReplicationInput{Bucket: aws.String(bucket),
			ReplicationConfiguration: &types.ReplicationConfiguration{Role: aws.String("arn:aws:iam::1:role/any"), Rules: rules}})
		return code(err)
	}
	if got := put(rule); got != "InvalidRequest" {
		t.Errorf("a rule without a target: %s", got)
	}
	wantNoTargets(t, from.url, secret, to.url)

	address := client.TargetAddress{URL: from.url, Bucket: bucket, AccessKey: rootKey, Secret: rootSecret}
	if _, err := replication.Register(ctx, standalone.ClientOf(admin.store), client.S3Bucket(bucket), 0, address); !strings.Contains(fmt.Sprint(err), "itself") {
		t.Errorf("the bucket itself as its target: %v", err)
	}
	address.URL = to.url
	must(replication.Register(ctx, standalone.ClientOf(admin.store), client.S3Bucket(bucket), 0, address))(t)
	public := minio.PutObjectOptions{UserTags: map[string]string{"public": "yes"}}
	from.put("a/existing", "x", public)
	other := rule
	other.ID, other.Destination = aws.String("other"), &types.Destination{Bucket: rule.Destination.Bucket, Account: aws.String("1")}
	switch twice, account, good := put(rule, rule), put(rule, other), put(rule); {
	case twice != "InvalidRequest":
		t.Fatalf("an id twice: got %s, want InvalidRequest", twice)
	case account != "NotImplemented":
		t.Fatalf("another account: got %s, want NotImplemented", account)
	case good != "<nil>":
		t.Fatalf("a good rule: got %s, want no error", good)
	}
	got := must(sdk.GetBucketReplication(ctx, &s3.GetBucketReplicationInput{Bucket: aws.String(bucket)}))(t).ReplicationConfiguration
	if *got.Role != "arn:aws:iam::1:role/any" {
		t.Errorf("role = %q, want arn:aws:iam::1:role/any", *got.Role)
	}
	if *got.Rules[0].Filter.And.Prefix != "a/" {
		t.Errorf("prefix = %q, want a/", *got.Rules[0].Filter.And.Prefix)
	}

	from.put("b/elsewhere", "x", public)
	from.put("a/private", "x")
	from.put("a/later", "x")
	from.tag("a/later", "", public.UserTags)
	id := from.put("a/public", "x", public)
	from.settle(0)
	for key, want := range map[string]string{"a/existing": "", "b/elsewhere": "", "a/private": "", "a/later": "COMPLETED", "a/public": "COMPLETED"} {
		if got := from.status(key); got != want {
			t.Errorf("%s: status = %q, want %q", key, got, want)
		} else if copies := to.versions(key); (len(copies) > 0) != (want != "") {
			t.Errorf("%s: the target has %v, want a copy: %t", key, copies, want != "")
		}
	}
	from.remove("a/later", "")
	from.remove("a/public", id)
	from.settle(0)
	if len(to.contents(false)) != 2 {
		t.Errorf("deletions were sent: %q", to.contents(true))
	}
	must(sdk.DeleteBucketReplication(ctx, &s3.DeleteBucketReplicationInput{Bucket: aws.String(bucket)}))(t)
	if _, err := sdk.GetBucketReplication(ctx, &s3.GetBucketReplicationInput{Bucket: aws.String(bucket)}); code(err) != "ReplicationConfigurationNotFoundError" {
		t.Errorf("GET after DELETE: %v", err)
	}
}

// wantNoTargets checks that the owner of a bucket can neither register nor list targets.
func wantNoTargets(t *testing.T, address, secret, target string) {
	c := must(s3client.New(s3client.Endpoint{URL: address, AccessKey: "owner", SecretKey: secret}, minio.BucketLookupPath, 1))(t)
	body := fmt.Sprintf(`{"URL":%q,"Bucket":%q,"AccessKey":%q,"Secret":%q}`, target, bucket, rootKey, rootSecret)
	for _, r := range []s3client.Request{{Method: "GET"}, {Method: "POST", Body: strings.NewReader(body), Size: int64(len(body))}} {
		r.Bucket, r.Query = bucket, url.Values{"ozone-targets": {""}}
		if _, err := c.Send(t.Context(), r); s3client.Status(err) != http.StatusForbidden {
			t.Errorf("%s ?ozone-targets: %v", r.Method, err)
		}
	}
	admin := api.Client{URL: address, AccessKey: "owner", SecretKey: secret, HTTP: c.HTTP}
	for operation, method := range map[string]string{"set-remote-target": "PUT", "list-remote-targets": "GET",
		"remove-remote-target": "DELETE", "replication/mrf": "GET", "replication/diff": "POST"} {
		_, err := admin.Send(t.Context(), method, operation, url.Values{"bucket": {bucket}}, nil)
		if e, ok := errors.AsType[*api.Error](err); !ok {
			t.Errorf("%s: error = %v, want an *api.Error", operation, err)
		} else if e.Status != http.StatusForbidden {
			t.Errorf("%s: status = %v, want %v", operation, e.Status, http.StatusForbidden)
		}
	}
}

// TestRealMC replicates between Mini Ozone and MinIO in both directions, with nothing but MinIO's mc.
func TestRealMC(t *testing.T) {
	t.Parallel()
	mc := mcOf(t)
	theirs := realMinIO(t).create(true)
	ours := ozone(t).create(true)
	mc("", "alias", "set", "ours", ours.url, rootKey, rootSecret)
	mc("", "alias", "set", "theirs", theirs.url, rootKey, rootSecret)

	ours.write("ours/", true)
	mc("asynchronous", "replicate", "add", "ours/photos", "--remote-bucket", theirs.remoteBucket(), "--sync")
	mc("", "replicate", "add", "ours/photos", "--id", "all", "--remote-bucket", theirs.remoteBucket())
	mc("", "replicate", "add", "theirs/photos", "--remote-bucket", ours.remoteBucket())
	theirs.write("theirs/", true)
	converge := func() {
		t.Helper()
		ours.settle(0)
		defer func() { wantEqual(ours, theirs, true) }()
		testenv.Eventually(t, "MinIO has sent everything", func() bool {
			n := len(ours.versions(""))
			return n == len(theirs.versions("")) && fmt.Sprint(ours.contents(true)) == fmt.Sprint(theirs.contents(true))
		})
	}
	converge()
	ours.change("theirs/", true)
	theirs.tag("ours/plain", "", map[string]string{"from": "minio"})
	theirs.remove("ours/renamed", "")
	converge()

	arn := replication.ARN(ours.target())
	mc(strings.TrimPrefix(theirs.url, "http://")+"/photos\n", "replicate", "ls", "ours/photos")
	mc("online", "replicate", "status", "ours/photos")
	mc("", "replicate", "update", "ours/photos", "--id", "all", "--remote-bucket", theirs.remoteBucket(), "--replicate", "delete-marker,existing-objects")
	mc("", "replicate", "resync", "start", "ours/photos", "--remote-bucket", arn)
	converge()
	mc("Completed", "replicate", "resync", "status", "ours/photos", "--remote-bucket", arn)
	ours.put("p//q", "refused")
	ours.settle(1)
	mc("p//q", "replicate", "backlog", "ours/photos", "--json")
	mc("FAILED", "replicate", "backlog", "ours/photos", "--full", "--json")

	second := ozone(t).create(true)
	mc("", "replicate", "add", "ours/photos", "--id", "second", "--priority", "2", "--remote-bucket", second.remoteBucket())
	mc("", "replicate", "rm", "ours/photos", "--id", "second")
	rules := must(ours.s3.GetBucketReplication(t.Context(), bucket))(t)
	rules.Rules[0].Destination.Bucket = "arn:aws:s3:::" + bucket
	check(t, ours.s3.SetBucketReplication(t.Context(), bucket, rules))
	mc("Remote Bucket: "+strings.TrimPrefix(theirs.url, "http://")+"/photos\n", "replicate", "ls", "ours/photos")
	mc("", "replicate", "rm", "ours/photos", "--all", "--force")
	testenv.Eventually(t, "the failed change is dropped", func() bool { return ours.target().Failed == 0 })
}
