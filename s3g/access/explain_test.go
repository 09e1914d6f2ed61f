package access

import (
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

func TestPossibleOmitsWhatIsAlwaysDenied(t *testing.T) {
	isPossible := func(s *scene) error {
		bucket, err := s.control.WithPolicy(t.Context(), s.bucket)
		if err != nil {
			return err
		}
		return deniedUnless(slices.Contains(s.control.Possible(s.r, bucket, "docs/", []string{s.r.Action}), s.r.Action))
	}
	const list = "op ListObjects s3:ListBucket"
	const mayRead = "Allow s3:GetObject b/*"
	checkRefusals(t, denied, isPossible, map[string][]string{
		"another action":   {"Allow s3:<Put|Get>Object b/*"},
		"another bucket":   {"Allow s3:GetObject <c|b>/*"},
		"another folder":   {"Allow s3:GetObject b/<photos|docs>/a"},
		"denied folder":    {mayRead, "Deny s3:GetObject b/docs/<|a>*"},
		"bucket policy":    {mayRead, "everybody <Deny|Allow> s3:GetObject b/*"},
		"conditional Deny": {mayRead, "Deny s3:GetObject b/* <|aws:Referer a>"},
		"Deny by request":  {mayRead, "Deny s3:GetObject b/<*|${s3:prefix}*>"},
		"another prefix":   {list, "Allow s3:ListBucket b s3:prefix <photos|docs>/"},
		"variable prefix":  {list, "Allow s3:ListBucket b s3:prefix <photos|${aws:username}>/"},
		"new bucket":       {"op CreateBucket s3:CreateBucket", "Allow s3:<List|Create>Bucket other"},
		"MinIO's new bucket": {"op CreateBucket s3:CreateBucket",
			"MinIO Allow s3:<List|Create>Bucket other"},
		"quota":    {"op SetQuota admin:SetBucketQuota", "MinIO Allow admin:SetBucketQuota <c|b>"},
		"new user": {"op CreateUser iam:CreateUser", "<|root>"},
	})
}

func TestExplainDecidesLikeARequest(t *testing.T) {
	explain := func(s *scene) (authz.Decision, error) {
		resource := s.r.Query.Get("about")
		return Explain(t.Context(), s, s.r.Query.Get("who"), s.r.Action, resource)
	}
	isAllowed := func(s *scene) error {
		decision, err := explain(s)
		if err != nil {
			return err
		}
		return deniedUnless(decision.Allowed)
	}
	const (
		aboutK   = "query about b/k"
		mayRead  = "everybody Allow s3:GetObject b/k"
		listDocs = "query about b/<photos|docs>/"
	)
	checkRefusals(t, denied, isAllowed, map[string][]string{
		"another key":    {mayRead, "query about b/<other|k>"},
		"ARN":            {mayRead, "query about arn:aws:s3:::b/<other|k>"},
		"another caller": {aboutK, "everybody Allow s3:GetObject b/k aws:username bob", "query who <eve|bob>"},
		"restricted":     {aboutK, mayRead, "<block restrict|>"},
		"missing object": {aboutK, mayRead, "<no-object|>"},
		"ACL":            {aboutK, "everybody Allow s3:PutObject b/k", "acl <bob|everybody>"},
		"prefix":         {listDocs, "op List s3:ListBucket", "everybody Allow s3:ListBucket b s3:prefix docs/"},
		"prefix of versions": {listDocs, "op List s3:ListBucketVersions",
			"everybody Allow s3:ListBucketVersions b s3:prefix docs/"},
	})
	checkRefusals(t, unavailable, isAllowed, map[string][]string{
		"bucket": {aboutK, mayRead, "<unreadable bucket|>"},
		"policy": {aboutK, mayRead, "<unreadable policy|>"},
		"object": {aboutK, "everybody Allow s3:* b/k", "unreadable object", "<|op PutObject s3:PutObject>"},
	})

	const deniedK = aboutK + "\neverybody Deny s3:GetObject b/k"
	want, err := explain(newScene(t, deniedK))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := explain(newScene(t, deniedK+"\nno-object")); err != nil || got.Allowed || got.Reason != want.Reason {
		t.Errorf("a Deny of a made-up key: got %v and %v, want %v", got, err, want)
	}
	got, err := explain(newScene(t, "unreadable bucket\nop GetUser iam:GetUser\nquery about arn:aws:iam::1:user/bob"))
	if err != nil || got.Allowed || got.Reason == "" {
		t.Errorf("a resource of IAM: got %v and %v, want a denial with a reason", got, err)
	}
}
