package console

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// consoleMoved looks at what "mc" has set up: a user with one bucket, a limited key, and a bucket with many features.
func consoleMoved(t *testing.T, ctx context.Context) {
	c := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", "admin"), ozonetest.Set("mini.s3g.root.secret.key", "admin-secret"))
	dir := t.TempDir()
	for name, keys := range map[string]string{"app": `photos","arn:aws:s3:::photos/*`, "thumbs": "photos/thumbs/*"} {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::`+keys+`"]}]}`), 0o600))
	}
	alias := strings.Replace(c.Endpoint(), "://", "://admin:admin-secret@", 1)
	for _, command := range []string{
		"mb --with-lock s/photos s/other", "encrypt set sse-s3 s/photos", "quota set s/photos --size 10GiB", "cp DIR/app s/photos/cat", "retention set governance 9d s/photos/cat",
		"admin user add s app app-secret", "admin policy create s app DIR/app", "admin policy attach s app --user app",
		"admin user svcacct add s app --access-key THUMBNAILER --secret-key thumbs-secret --name Thumbnails --description Resizes --policy DIR/thumbs",
	} {
		if out, ok := runMC(t, alias, strings.Fields(strings.ReplaceAll(command, "DIR", dir))...); !ok {
			t.Fatalf("mc %s: %s", command, out)
		}
	}
	b := newTab(t, ctx)
	b.open(c.Endpoint() + "/_console/")
	signIn := func(user string) {
		b.fill("Access key", user)
		b.fill("Secret key", user+"-secret")
		b.press("\r")
	}
	signIn("app")
	b.sees("Encrypted")
	b.sees("Limit 10 GiB")
	b.misses("other")
	b.shot("moved-buckets")
	b.click("photos")
	b.sees("cat")
	b.shot("moved-objects")
	b.click("Connect")
	b.sees("aws --endpoint-url " + c.Endpoint() + " s3 ls s3://photos")
	b.shot("connect")
	b.click("Done")
	b.click("cat")
	b.sees("(governance mode)")
	b.click("Close")
	b.click("Sign out")
	signIn("admin")
	b.click("Overview")
	b.sees("All running")
	b.shot("moved-overview")
	b.click("Access")
	b.click("app")
	b.sees("Thumbnails: Resizes")
	b.click("Limited by a policy")
	b.sees("photos/thumbs/*")
	b.click("Done")
	may := b.within(`section[aria-label="May this user…?"]`)
	may.fill("Bucket and key", "photos/cat")
	may.click("Check")
	b.sees("Allowed")
	may.choose("With the access key", "THUMBNAILER")
	may.click("Check")
	b.sees("Denied")
	b.shot("limited-key")
	b.open(c.Endpoint() + "/_console/?bucket=photos&view=settings")
	b.click("Go to CORS")
	b.waits("document.activeElement.innerText === %s", "CORS")
}
