package mc

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func TestFolderWithoutASlash(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb --with-lock my/bucket")
	for _, key := range []string{"user1/a", "user10/b", "monday", "monday2"} {
		c.put("my/bucket/"+key, key)
	}
	c.contains("du my/bucket/user1", "7B\t1 object")
	c.contains("du my/bucket/monday", "6B\t1 object")
	c.fails("du my/bucket/use", "no folder")
	c.contains("ls -r --summarize my/bucket/user1", " a\n", "Total Objects: 1")

	c.must("mv my/bucket/monday my/bucket/user1")
	c.fails("mv my/bucket/user1/monday my/bucket/user1", "the same")
	c.contains("cat my/bucket/user1/monday", "monday")

	for _, change := range []string{"rm -r --force", "undo -r --force", "retention set -r compliance 1d"} {
		c.fails(change+" my/bucket/user1", "end the path with a slash")
	}
	c.contains("du my/bucket", "4 objects")
	c.must("rm -r --force my/bucket/user1/")
	c.contains("cat my/bucket/user10/b", "user10/b")
}
