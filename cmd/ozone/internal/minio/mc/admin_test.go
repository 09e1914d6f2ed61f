package mc

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func rootOptions() []ozonetest.Option {
	return []ozonetest.Option{
		ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", "minioadmin"), ozonetest.Set("mini.s3g.root.secret.key", "secret-password"),
	}
}

// What init scripts do with users, groups, policies and access keys, and what these may do then.
func TestAdmin(t *testing.T) {
	testenv.Long(t)
	endpoint := ozonetest.Start(t, rootOptions()...).Endpoint()
	c := newClient(t)
	file := func(name, content string) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	c.vars["MC_HOST_my"] = strings.Replace(endpoint, "://", "://minioadmin:secret-password@", 1)
	as := func(user, secret string) string {
		c.vars["MC_HOST_"+user] = strings.Replace(endpoint, "://", "://"+user+":"+secret+"@", 1)
		return user
	}
	c.must("mb my/bucket my/other")
	c.contains("admin info my", "online")
	token := regexp.MustCompile("bearer_token: (.*)").FindStringSubmatch(c.must("admin prometheus generate my"))
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, endpoint+"/minio/v2/metrics/cluster", nil)
	if err != nil {
		t.Fatalf("making the request: got error %v, want none", err)
	}
	if token == nil {
		t.Fatal("got no bearer_token in the generated configuration, want one")
	}
	req.Header.Set("Authorization", "Bearer "+token[1])
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Errorf("metrics: %s", resp.Status)
	}

	app := as("app", "password1")
	for range 2 { // scripts are repeated
		c.must("admin user add my app password1")
		c.must("admin policy attach my readwrite --user app")
	}
	c.contains("admin user list my", "enabled   app                   readwrite")
	c.must("mb app/apps")
	c.fails("admin user list app", "AccessDenied")
	c.must("admin user add my app password2")
	as("app", "password2")
	c.must("ls app/apps")
	c.must("admin user disable my app")
	c.contains("admin user add my app password2", `stays disabled until you run "mc admin user enable"`)
	c.fails("ls app/apps", "InvalidAccessKeyId")
	c.must("admin user enable my app")
	c.must("ls app/apps")

	c.must("admin accesskey create my app --access-key app-key-1 --secret-key app-secret-1")
	key := as("app-key-1", "app-secret-1")
	c.must("ls " + key + "/apps")
	c.must("admin accesskey disable my app-key-1")
	c.fails("ls "+key+"/apps", "InvalidAccessKeyId")
	c.must("admin user svcacct enable my app-key-1")
	c.must("admin user svcacct edit my app-key-1 --name backup")
	c.contains("admin accesskey info my app-key-1", "ParentUser: app", "Status: on", "Name: backup")
	c.must("ls " + key + "/apps") // with the same secret

	policy := file("policy.json", `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":["admin:ServerInfo"]},
		{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::other","arn:aws:s3:::other/*"]}]}`)
	c.must("admin policy create my only-other " + policy)
	c.contains("admin policy info my only-other", "admin:ServerInfo")
	c.contains("admin policy list my", "consoleAdmin", "diagnostics", "only-other", "readonly", "readwrite", "writeonly")
	c.must("admin user add my member password1")
	c.must("admin group add my team member")
	c.must("admin policy attach my only-other --group team")
	c.contains("admin group info my team", "Members: member", "Policy: only-other")
	as("member", "password1")
	c.must("ls member/other")
	c.fails("ls member/bucket", "AccessDenied")
	c.fails("admin policy remove my only-other", "XMinioAdminResourceInUse")
	c.must("admin policy detach my only-other --group team")
	c.fails("ls member/other", "AccessDenied")
	c.must("admin policy remove my only-other")
	c.must("admin group remove my team member")
	c.must("admin group remove my team")

	// Access keys have the rights of their user, or fewer.
	c.must("admin user svcacct add my " + app + " --access-key service-key --secret-key service-secret")
	readOther := file("read.json", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::other"]}]}`)
	c.must("admin user svcacct add my app --access-key limited-key --secret-key service-secret --policy " + readOther)
	c.must("admin accesskey create my --access-key roots-key --secret-key service-secret")
	c.contains("admin user svcacct list my app", "service-key", "limited-key")
	c.must("ls " + as("service-key", "service-secret") + "/apps")
	c.must("ls " + as("limited-key", "service-secret") + "/other")
	c.fails("ls limited-key/apps", "AccessDenied")
	c.must("admin accesskey edit my app-key-1 --expiry 2099-01-31T12:00:00Z --policy " + readOther)
	c.contains("admin accesskey info my app-key-1", "Expiration: 2099-01-31T12:00:00Z")
	c.fails("ls app-key-1/apps", "AccessDenied")
	c.must("admin accesskey create my app --access-key short-key --secret-key service-secret --expiry-duration 7d")
	c.contains("admin accesskey info my short-key", "Expiration: 2")
	c.must("admin user list " + as("roots-key", "service-secret"))
	c.fails("admin user add my service-key password1", "XMinioAdminResourceAlreadyExists")
	c.fails("admin user svcacct add my member --access-key app --secret-key service-secret", "XMinioAdminResourceAlreadyExists")
	c.fails("admin user add my minioadmin password1", "root credentials")
	c.fails("admin user add my other short", "8 to 256 characters")
	c.must("admin user svcacct rm my service-key")
	c.fails("ls service-key/apps", "InvalidAccessKeyId")

	c.must("quota set my/bucket --size 1KiB")
	c.contains("quota info my/bucket", "1.0 KiB")
	c.fails("cp "+file("large", strings.Repeat("x", 2000))+" my/bucket", "QuotaExceeded")
	c.must("admin bucket quota my/bucket --clear")
	c.contains("quota info my/bucket", "no quota")

	c.must("admin user remove my app")
	c.fails("ls app/apps", "InvalidAccessKeyId")
	c.fails("admin user info my app", "XMinioAdminNoSuchUser")
	c.fails("admin user remove my app", "XMinioAdminNoSuchUser")
	c.fails("admin policy attach my missing --user member", "XMinioAdminNoSuchPolicy")
}

// In open mode there are no secrets to encrypt documents with.
func TestAdminInOpenMode(t *testing.T) {
	endpoint := ozonetest.Start(t).Endpoint()
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(endpoint, "://", "://any:password@", 1)
	c.must("mb my/bucket")
	c.must("quota set my/bucket --size 1KiB")
	c.fails("admin user add my app password1", "open mode")
}

// MinIO refuses to attach a policy if the request has another type of content.
func TestAdminContentType(t *testing.T) {
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, `{"Code": "Received", "Message": %q}`, r.Header.Get("Content-Type"))
	}))
	defer store.Close()
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(store.URL, "://", "://any:password@", 1)
	c.fails("admin policy attach my readwrite --user app", "Received: application/octet-stream")
}
