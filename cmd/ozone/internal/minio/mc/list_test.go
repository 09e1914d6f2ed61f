package mc

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func TestFolders(t *testing.T) {
	testenv.Long(t)
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/bucket my/other")
	for _, key := range []string{"a", "in/b", "in/deep/c", "in-2/d"} {
		c.put("my/bucket/"+key, key)
	}
	c.put("my/other/a", "longer")
	for command, want := range map[string]string{
		"du my/bucket":                "20B\t4 objects\tbucket\n",
		"du my/bucket/a":              "1B\t1 object\tbucket/a\n",
		"du --depth 2 my/bucket":      "6B\t1 object\tbucket/in-2\n13B\t2 objects\tbucket/in\n20B\t4 objects\tbucket\n",
		"du -r my/bucket/in/":         "9B\t1 object\tbucket/in/deep\n13B\t2 objects\tbucket/in\n",
		"du my":                       "20B\t4 objects\tbucket\n6B\t1 object\tother\n",
		"tree my/bucket":              "my/bucket\n├─ in-2\n└─ in\n   └─ deep\n",
		"tree -f --depth 1 my/bucket": "my/bucket\n├─ a\n├─ in-2\n└─ in\n",
		"diff my/bucket my/other":     "! my/other/a\n< my/bucket/in-2/d\n< my/bucket/in/b\n< my/bucket/in/deep/c\n",
		"diff my/other my/bucket/in":  "< my/other/a\n> my/bucket/in/b\n> my/bucket/in/deep/c\n",
	} {
		if got := c.must(command); got != want {
			t.Errorf("%s:\n%s\nwant\n%s", command, got, want)
		}
	}

	c.must("mirror --region us-east-1 my/bucket my/created")
	c.contains("du my/created", "4 objects")

	dir := t.TempDir()
	c.contains("mirror --dry-run my/bucket "+dir, "Would copy")
	c.must("mirror --exclude in/* my/bucket " + dir)
	if _, err := os.Stat(filepath.Join(dir, "in")); err == nil {
		t.Error("an excluded folder was copied")
	}
	c.must("rm my/bucket/a")
	c.must("mirror --remove --exclude a my/bucket " + dir)
	if _, err := os.Stat(filepath.Join(dir, "a")); err != nil {
		t.Errorf("an excluded file was removed: %v", err)
	}
}
