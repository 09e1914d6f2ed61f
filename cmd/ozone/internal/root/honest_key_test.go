package root

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// The store cannot tell a thief from the application, so whatever the key has done to buckets and objects stays.
func TestHonestKey(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	app, since := a.loot[0], sinceNow()
	for range 100 {
		choose(a, a.changeObject, a.changeBucket)(app)
	}
	a.need(a.send(app, "PUT /photos/logo?acl", "", "X-Amz-Acl", "private"))
	a.need(a.send(app, "DELETE /photos?policy", ""))
	before := a.contents()
	out := a.operator().ozone("admin revoke app -y"+since, "", 255, "user app: disable", "photos: changed policy")
	if after := a.contents(); after != before {
		t.Error(difference(before, after))
	}
	a.need(out, !strings.Contains(out, "closed"))

	_, works := a.send(app, "GET /photos/logo", "")
	a.need("the key still works", !works)
	refusal, enabled := a.mc(a.root, "admin user svcacct enable store "+app.AccessKey)
	a.need(refusal, !enabled && strings.Contains(refusal, "Enable that user first"))
	a.need(a.mc(a.root, "admin user enable store app"))
	a.need(a.mc(a.root, "admin user svcacct enable store "+app.AccessKey))
	a.need(a.send(app, "GET /photos/logo", ""))
}

// contents returns all settings of all buckets, and all versions with their ACLs and tags.
func (a *attack) contents() string {
	var paths, lines []string
	for _, version := range a.versions() {
		paths = append(paths, version, version+"&acl", version+"&tagging")
	}
	for _, bucket := range a.buckets() {
		for _, setting := range bucketsetting.All() {
			paths = append(paths, "/"+bucket+"?"+setting.Query)
		}
	}
	for _, path := range paths {
		if body, ok := a.send(a.root, "GET "+path, ""); ok {
			lines = append(lines, path+" "+body)
		}
	}
	return strings.Join(lines, "\n")
}
