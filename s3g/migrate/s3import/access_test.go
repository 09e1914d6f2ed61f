package s3import_test

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
)

const (
	publicPolicy = `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::docs/*"}]}`
	onlyWithTLS  = `{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:*",` +
		`"Resource":["arn:aws:s3:::docs","arn:aws:s3:::docs/*"],"Condition":{"Bool":{"aws:SecureTransport":"false"}}}]}`
	restrictingBlock = `<PublicAccessBlockConfiguration><RestrictPublicBuckets>true</RestrictPublicBuckets>` +
		`</PublicAccessBlockConfiguration>`
)

func startSecure(t *testing.T) s3import.Endpoint {
	store := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", "root"),
		ozonetest.Set("mini.s3g.root.secret.key", "root-password"))
	return s3import.Endpoint{URL: store.Endpoint(), AccessKey: "root", SecretKey: "root-password"}
}

// foreignStores are a secure destination, and a source without MinIO's admin API that has the object docs/a.
type foreignStores struct {
	*stores
	source, root *s3raw.Client
	// isPrivate says for which keys the source refuses strangers.
	isPrivate func(key string) bool
}

func newForeignStores(t *testing.T, policy string) *foreignStores {
	source := ozonetest.Start(t).Endpoint()
	s := &foreignStores{stores: &stores{t: t}, source: s3raw.New(source), isPrivate: func(string) bool { return true }}
	s.options = s3import.Options{Buckets: []string{"docs"}, Threads: 4, Patience: time.Second,
		Report: func(d s3import.Difference) { s.problems = append(s.problems, d.String()) }}
	s.options.From = s3import.Endpoint{URL: source, AccessKey: "theirs", SecretKey: "secret"}
	s.options.To = startSecure(t)
	s.from = clientOf(t, s.options.From)
	s.to = clientOf(t, s.options.To)
	s.root = s3raw.New(s.options.To.URL)
	s.root.Sign = s3raw.SignAs("root", "root-password")
	s.source.Sign = s3raw.SignAs("theirs", "secret")

	s.makeBucket("docs", false)
	s.source.MustPut(t, "/docs/a", []byte("a"))
	s.setAtSource("policy", policy)
	s.options.From.URL = proxy(t, source, func(w http.ResponseWriter, r *http.Request) bool {
		isStranger := r.Header.Get("Authorization") == "" && !r.URL.Query().Has("X-Amz-Signature")
		key := strings.TrimPrefix(r.URL.RequestURI(), "/docs/")
		isRefused := strings.HasPrefix(r.URL.Path, "/minio/") || (isStranger && s.isPrivate(key))
		if isRefused {
			w.WriteHeader(http.StatusForbidden)
		}
		return isRefused
	})
	return s
}

func (s *foreignStores) setAtSource(name, doc string) {
	s.t.Helper()
	direct := s3import.Endpoint{URL: s.source.Endpoint, AccessKey: "theirs", SecretKey: "secret"}
	if doc == "" {
		return
	}
	if err := s3import.Set(s.t.Context(), direct, "docs", name, doc); err != nil {
		s.t.Fatal(err)
	}
}

func (s *foreignStores) strangerGets(key string, want int) {
	s.t.Helper()
	if got := s3raw.StatusOf(s.options.To.URL + "/docs/" + key); got != want {
		s.t.Fatalf("a stranger's GET of %s: got the status %d, want %d; the import said %q", key, got, want, s.problems)
	}
}

func (s *stores) said(text string) {
	s.t.Helper()
	if !slices.ContainsFunc(s.problems, func(line string) bool { return strings.Contains(line, text) }) {
		s.t.Errorf("got the lines %q, want one with %q", s.problems, text)
	}
}

func TestPublicPolicyOfAPrivateBucketOpensNothing(t *testing.T) {
	t.Parallel()
	s := newForeignStores(t, publicPolicy)
	s.setAtSource("publicAccessBlock", "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls>"+
		"</PublicAccessBlockConfiguration>")
	s.must()
	s.strangerGets("a", http.StatusForbidden)
	s.said("BlockPublicAcls=true,IgnorePublicAcls=false,BlockPublicPolicy=false,RestrictPublicBuckets=false")

	s.options.Overwrite = true
	s.options.Delete = true
	s.must()
	s.strangerGets("a", http.StatusForbidden)

	// The source drops its policy. The earlier copy must not open the bucket while it stays.
	s.source.Do(t.Context(), "DELETE", "/docs?policy", nil)
	s.options.Accept = []string{"extra setting policy of docs"}
	s.must()
	s.strangerGets("a", http.StatusForbidden)

	s.setAtSource("policy", publicPolicy)
	open := func() {
		s.root.MustPut(t, "/docs?publicAccessBlock",
			[]byte("<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>"))
		s.strangerGets("a", http.StatusOK)
	}
	open()
	s.options.DryRun = true
	s.differs("missing restriction of docs")
	s.options.DryRun = false
	s.must()
	s.strangerGets("a", http.StatusForbidden)

	open()
	s.options.Accept = []string{"missing restriction of docs"}
	s.must()
	s.strangerGets("a", http.StatusOK)
}

func TestPublicBucketStaysPublicExceptForItsPrivateObjects(t *testing.T) {
	t.Parallel()
	s := newForeignStores(t, strings.Replace(publicPolicy, "docs/*", "docs/site/*", 1))
	for _, key := range []string{"site/kms", "site/page"} {
		s.source.MustPut(t, "/docs/"+key, []byte(key))
	}
	s.isPrivate = func(key string) bool { return key != "site/page" }
	s.differs("missing object docs/site/kms: no stranger can read it at the source")
	s.strangerGets("site/page", http.StatusOK)
	s.strangerGets("site/kms", http.StatusForbidden)
	s.root.MustGet(t, "/docs/a", []byte("a"))
}

func TestPolicyDoesNotOpenPrivateCopiesThatAreAlreadyHere(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	s := newForeignStores(t, strings.Replace(publicPolicy, "docs/*", "docs/b", 1))
	for _, key := range []string{"b", "c"} {
		s.source.MustPut(t, "/docs/"+key, []byte(key))
	}
	s.isPrivate = func(key string) bool { return key == "a" }
	s.must()
	s.setAtSource("policy", publicPolicy)
	s.options.Overwrite = true
	for range 2 {
		s.differs("different setting policy of docs: the source's policy would make a public here")
		s.strangerGets("a", http.StatusForbidden)
		s.strangerGets("b", http.StatusOK)
	}

	// One run deletes the object, and then sets the policy.
	s.source.Do(t.Context(), "DELETE", "/docs/a", nil)
	s.options.Delete = true
	s.must()
	s.strangerGets("c", http.StatusOK)
}

func TestRestrictionStaysWhileItHidesAPrivateCopy(t *testing.T) {
	t.Parallel()
	s := newForeignStores(t, publicPolicy)
	s.isPrivate = func(key string) bool { return key == "a" }
	s.must()
	s.source.MustPut(t, "/docs/b", []byte("b"))
	s.options.Overwrite = true
	s.options.Delete = true
	s.differs("different restriction of docs: the source's policy would make a public here")
	s.strangerGets("a", http.StatusForbidden)

	s.options.Accept = []string{"missing restriction of docs"}
	s.must()
	s.strangerGets("a", http.StatusOK)
}

func TestOldVersionDoesNotTakeThePlaceOfAPublicObject(t *testing.T) {
	t.Parallel()
	s := newForeignStores(t, publicPolicy)
	s.isPrivate = func(string) bool { return false }
	s.setAtSource("versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	s.source.MustPut(t, "/docs/a", []byte("corrected"))
	s.options.From.URL = proxy(t, s.options.From.URL, func(w http.ResponseWriter, r *http.Request) bool {
		isNewest := r.Method == http.MethodGet && len(r.URL.Query().Get("versionId")) > len("null")
		if isNewest {
			w.WriteHeader(http.StatusForbidden)
		}
		return isNewest
	})
	s.differs("missing object docs/a (version ", "missing object docs/a (version null): without the newest version")
	s.strangerGets("a", http.StatusForbidden)
}

func TestOutdatedPolicyOpensNoNewObject(t *testing.T) {
	t.Parallel()
	s := newForeignStores(t, publicPolicy)
	s.isPrivate = func(string) bool { return false }
	s.must()
	s.source.Do(t.Context(), "DELETE", "/docs?policy", nil)
	s.source.MustPut(t, "/docs/salaries", []byte("private"))
	s.isPrivate = func(string) bool { return true }
	s.differs("extra setting policy of docs", "missing object docs/salaries: no stranger can read it at the source")
	s.strangerGets("salaries", http.StatusForbidden)

	withReferer := strings.Replace(publicPolicy, `"Resource"`, `"Condition":{"StringLike":{"aws:Referer":"x"}},"Resource"`, 1)
	s.root.Do(t.Context(), "PUT", "/docs?policy", []byte(withReferer))
	s.differs("extra setting policy of docs", "missing object docs/salaries: no stranger can read it at the source")
	s.root.Do(t.Context(), "PUT", "/docs?policy", []byte(publicPolicy))

	s.options.Accept = []string{"extra *", "missing restriction of docs"}
	s.must()
	s.strangerGets("salaries", http.StatusOK)
}

func TestPrivateVersionOfAPublicObjectIsNotCopied(t *testing.T) {
	t.Parallel()
	s := newForeignStores(t, strings.Replace(publicPolicy, "s3:GetObject", "s3:GetObject*", 1))
	s.setAtSource("versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	s.source.MustPut(t, "/docs/a", []byte("public"))
	s.isPrivate = func(key string) bool { return key == "a?versionId=null" }
	s.differs("missing object docs/a (version null): no stranger can read it at the source")
	s.strangerGets("a", http.StatusOK)
}

func TestPublicACLDoesNotVouchForThePolicy(t *testing.T) {
	t.Parallel()
	s := newForeignStores(t, publicPolicy)
	s.source.Do(t.Context(), "PUT", "/docs/a?acl", nil, "X-Amz-Acl", "public-read")
	s.isPrivate = func(string) bool { return false }
	s.differs("note on setting policy of docs", "unsupported ACL of object docs/a: only the source grants READ to AllUsers")
	s.strangerGets("a", http.StatusForbidden)
}

func TestRestrictionOfAnotherMiniOzoneComesBeforeItsPolicy(t *testing.T) {
	t.Parallel()
	s := newForeignStores(t, publicPolicy)
	s.options.From.URL = s.source.Endpoint
	s.setAtSource("publicAccessBlock", restrictingBlock)
	// Without --overwrite, this block is not replaced.
	s.root.MustPut(t, "/docs", nil)
	s.root.MustPut(t, "/docs?publicAccessBlock",
		[]byte("<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>"))
	s.differs("extra setting publicAccessBlock of docs")
	s.strangerGets("a", http.StatusForbidden)

	s.source.Do(t.Context(), "DELETE", "/docs?publicAccessBlock", nil)
	s.options.Delete = true
	s.must()
	s.strangerGets("a", http.StatusOK)
}

func TestExportKeepsARestrictedBucketPrivate(t *testing.T) {
	t.Parallel()
	s := newForeignStores(t, publicPolicy)
	s.options.From.URL = s.source.Endpoint
	s.setAtSource("publicAccessBlock", restrictingBlock)
	var zipped strings.Builder
	if err := s3import.Export(t.Context(), s.options.From, []string{"docs"}, &zipped); err != nil {
		t.Fatal(err)
	}
	if err := s3import.RunFromExport(t.Context(), []byte(zipped.String()), s.options, new(s3import.Progress)); err != nil {
		t.Fatal(err, s.problems)
	}
	s.root.MustPut(t, "/docs/a", nil)
	s.strangerGets("a", http.StatusForbidden)
}

func TestPolicyOfTheSourceDoesNotLockRootOut(t *testing.T) {
	t.Parallel()
	s := newForeignStores(t, onlyWithTLS)
	s.must()
	s.said("it has a Deny")
	if got := s.root.Do(t.Context(), "GET", "/docs/a", nil).Status; got != http.StatusForbidden {
		t.Fatalf("a client without TLS: got the status %d, want 403", got)
	}

	s.source.MustPut(t, "/docs/b%20+%C3%BC", []byte("b"))
	s.options.DryRun = true
	s.differs("missing object docs/b +ü", "note on setting policy")
	s.options.DryRun = false
	s.must()

	s.source.Do(t.Context(), "DELETE", "/docs?policy", nil)
	s.differs("extra setting policy of docs")
	s.options.Delete = true
	s.options.Accept = []string{"different source"}
	s.must()
	s.same("docs")
}

func TestPolicyOfADeletedBucketDoesNotLockRootOut(t *testing.T) {
	t.Parallel()
	s := newForeignStores(t, onlyWithTLS)
	s.must()
	s.source.Do(t.Context(), "DELETE", "/docs/a", nil)
	s.source.Do(t.Context(), "DELETE", "/docs", nil)
	s.options.Buckets = nil
	s.options.Delete = true
	s.options.Accept = []string{"different source"}
	s.must()
	s.said("deleted bucket docs")
}

func TestRefusalOfTheSourceNamesTheRequest(t *testing.T) {
	t.Parallel()
	s := newStores(t)
	s.makeBucket("docs", false)
	s.watchSource(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Has("versioning") {
			http.Error(w, "<Error><Code>AccessDenied</Code><Message>No.</Message></Error>", http.StatusForbidden)
		}
		return r.URL.Query().Has("versioning")
	})
	s.differs("unchecked bucket docs: read the versioning of the source: AccessDenied: No.")
}

func TestDenyOfTheOperatorBindsTheImport(t *testing.T) {
	t.Parallel()
	s := newForeignStores(t, "")
	s.root.MustPut(t, "/docs", nil)
	s.root.Do(t.Context(), "PUT", "/docs?policy",
		[]byte(`{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::docs/*"}]}`))
	s.options.Accept = []string{"extra setting *"}
	s.differs("extra setting policy of docs", "missing object docs/a: AccessDenied")
}

// iam sends a request of IAM's API as root.
func iam(t *testing.T, store s3import.Endpoint, form string) string {
	t.Helper()
	answer, err := s3import.SendToIAM(t.Context(), store, form)
	if err != nil {
		t.Fatal(form, err)
	}
	return answer
}

func TestOtherKeysLeaveOutAPolicyThatWouldLockThemOut(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	s := newForeignStores(t, onlyWithTLS)
	root := s.options.To
	iam(t, root, "Action=CreateUser&UserName=mover")
	iam(t, root, "Action=AttachUserPolicy&UserName=mover&PolicyArn=arn:aws:iam::aws:policy/AmazonS3FullAccess")
	key := iam(t, root, "Action=CreateAccessKey&UserName=mover")
	s.options.To.AccessKey = element(key, "AccessKeyId")
	s.options.To.SecretKey = element(key, "SecretAccessKey")
	for range 2 {
		s.differs("missing setting policy of docs: it would deny the import's own requests")
	}
	s.same("docs")

	s.setAtSource("policy", strings.Replace(onlyWithTLS, `"Bool":{"aws:SecureTransport":"false"}`,
		`"StringEquals":{"s3:authType":"REST-QUERY-STRING"}`, 1))
	s.differs("missing setting policy of docs: it would deny the import's own requests")

	s.setAtSource("policy", strings.Replace(onlyWithTLS, "s3:*", "s3:DeleteBucket", 1))
	s.must()
}

func element(doc, name string) string {
	_, rest, _ := strings.Cut(doc, "<"+name+">")
	text, _, _ := strings.Cut(rest, "<")
	return text
}

func TestRolesThatStayBehindAreDifferences(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	s := &stores{t: t}
	s.options.Report = func(d s3import.Difference) { s.problems = append(s.problems, d.String()) }
	s.options.From = startSecure(t)
	s.options.To = startSecure(t)
	const create = `Action=CreateRole&RoleName=ci&AssumeRolePolicyDocument={"Version":"2012-10-17","Statement":` +
		`{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"*"}}}`
	iam(t, s.options.From, create)
	s.differs("unsupported role ci")
	iam(t, s.options.To, create)
	s.must()
}

func TestGrantsThatStayBehindAreDifferences(t *testing.T) {
	t.Parallel()
	s := newStores(t)
	s.makeBucket("docs", false)
	put(t, s.from, "docs", "private", "x", minio.PutObjectOptions{})
	put(t, s.from, "docs", "shared", "x", minio.PutObjectOptions{})
	share := func(store s3import.Endpoint) {
		raw := s3raw.New(store.URL)
		raw.Sign = s3raw.SignAs(store.AccessKey, store.SecretKey)
		for _, path := range []string{"/docs?acl", "/docs/shared?acl"} {
			if answer := raw.Do(t.Context(), "PUT", path, nil, "X-Amz-Acl", "public-read"); !answer.OK() {
				t.Fatal(answer)
			}
		}
	}
	share(s.options.From)
	s.differs("unsupported ACL of docs: only the source grants READ to AllUsers",
		"unsupported ACL of object docs/shared: only the source grants READ to AllUsers")
	share(s.options.To)
	s.must()

	s.watchSource(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Has("acl") {
			w.WriteHeader(http.StatusForbidden)
		}
		return r.URL.Query().Has("acl")
	})
	s.differs("unchecked ACLs of docs")
}

func TestStorageClassesAreKeptOrReported(t *testing.T) {
	t.Parallel()
	s := newStores(t)
	s.makeBucket("docs", false)
	put(t, s.from, "docs", "cold", "x", minio.PutObjectOptions{StorageClass: "GLACIER_IR"})
	put(t, s.from, "docs", "rare", "x", minio.PutObjectOptions{StorageClass: "ONEZONE_IA"})
	s.options.From.Transport = rewriteBodies(func(body string) string {
		return strings.ReplaceAll(body, ">GLACIER_IR<", ">COLDLINE<")
	})
	s.differs("unsupported storage class of object docs/cold: COLDLINE at the source, STANDARD here")
	if got := s3raw.New(s.options.To.URL).Do(t.Context(), "HEAD", "/docs/rare", nil).Header.Get("X-Amz-Storage-Class"); got != "ONEZONE_IA" {
		t.Errorf("got the storage class %q, want ONEZONE_IA", got)
	}
}

func TestImportWithoutAKeyStopsBeforeTheObjects(t *testing.T) {
	t.Parallel()
	s := newStores(t)
	s.makeBucket("docs", false)
	put(t, s.from, "docs", "plain", "x", minio.PutObjectOptions{})
	rule := func(algorithm string) map[string]string {
		return map[string]string{"encryption": "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>" +
			algorithm + "</ApplyServerSideEncryptionByDefault><BucketKeyEnabled>false</BucketKeyEnabled>" +
			"<BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType></BlockedEncryptionTypes></Rule>" +
			"</ServerSideEncryptionConfiguration>"}
	}
	s.answerSettings(rule("<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>unknown</KMSMasterKeyID>"))
	_, err := s.run(t.Context())
	if !errors.Is(err, s3import.Incomplete) || !strings.Contains(err.Error(), "the source encrypts bucket docs") {
		t.Errorf("got the error %v, want one about the encryption", err)
	}
	if copied := listing(t, s.to, "docs"); copied != nil {
		t.Errorf("got the objects %q, want none", copied)
	}

	s.options.Accept = []string{"missing setting encryption of docs"}
	s.must()
	s.same("docs")

	s.options.Accept = nil
	s.answerSettings(rule("<SSEAlgorithm>AES256</SSEAlgorithm>"))
	s.must()
}
