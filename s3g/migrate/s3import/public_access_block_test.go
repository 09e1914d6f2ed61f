package s3import_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
)

func TestBlockOfTheSourceReplacesTheDefaultOfANewBucket(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const unknown = "the source does not implement blocks"
	for _, c := range []struct {
		source, want    string // the switches that are on
		exists, differs bool
	}{
		{source: "", want: ""},
		{source: "BlockPublicPolicy", want: "BlockPublicPolicy"},
		{source: unknown, want: "IgnorePublicAcls"},
		{source: "", exists: true, want: "IgnorePublicAcls"},
		{source: "BlockPublicAcls IgnorePublicAcls", exists: true, want: "BlockPublicAcls IgnorePublicAcls"},
		{source: "BlockPublicPolicy", exists: true, want: "IgnorePublicAcls", differs: true},
	} {
		s := newStores(t)
		to := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", "root"),
			ozonetest.Set("mini.s3g.root.secret.key", "root-password"))
		s.options.To = s3import.Endpoint{URL: to.Endpoint(), AccessKey: "root", SecretKey: "root-password"}
		s.options.Buckets = []string{"docs"}
		s.makeBucket("docs", false)
		if c.exists {
			if err := clientOf(t, s.options.To).MakeBucket(t.Context(), "docs", minio.MakeBucketOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		if c.source == unknown {
			s.watchSource(func(w http.ResponseWriter, r *http.Request) bool {
				if r.URL.Query().Has("publicAccessBlock") {
					w.WriteHeader(http.StatusMethodNotAllowed)
				}
				return r.URL.Query().Has("publicAccessBlock")
			})
		} else if c.source != "" {
			s.answerSettings(map[string]string{"publicAccessBlock": "<PublicAccessBlockConfiguration>" +
				regexp.MustCompile(`\w+`).ReplaceAllString(c.source, "<$0>true</$0>") + "</PublicAccessBlockConfiguration>"})
		}

		if _, err := s.run(t.Context()); (err != nil) != c.differs {
			t.Errorf("%+v: got the error %v, and %q", c, err, s.problems)
		}
		raw := s3raw.New(to.Endpoint())
		raw.Sign = s3raw.SignAs("root", "root-password")
		var got []string
		for _, on := range regexp.MustCompile(`true</(\w+)>`).FindAllSubmatch(raw.Do(t.Context(), "GET", "/docs?publicAccessBlock", nil).Body, -1) {
			got = append(got, string(on[1]))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v: got the switches %q", c, got)
		}
	}
}

func TestDefaultDocumentsOfCephAreNoSettings(t *testing.T) {
	t.Parallel()
	s := newStores(t)
	s.makeBucket("docs", false)
	s.answerSettings(map[string]string{
		"replication": "<ReplicationConfiguration><Role></Role></ReplicationConfiguration>",
		"publicAccessBlock": "<BlockPublicAccess><BlockPublicAcls>false</BlockPublicAcls>" +
			"<RestrictPublicBuckets>false</RestrictPublicBuckets></BlockPublicAccess>",
	})
	s.must()
}
