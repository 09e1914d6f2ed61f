package standalone

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

func TestDefaultPasswordDoesNotReplaceAChosenOne(t *testing.T) {
	testenv.Medium(t)
	dir := t.TempDir()
	with := func(source, password string) Options {
		settings := set(t, map[string]string{"ozone.security.enabled": "true", "mini.s3g.root.access.key": "root"})
		if err := settings.Set(rootPasswordKey, password, source); err != nil {
			t.Fatal(err)
		}
		return Options{DataDir: dir, Conf: settings}
	}
	for _, chosen := range []string{"a chosen password", "minioadmin"} {
		c := start(t, with("test", chosen))
		testenv.Eventually(t, "the password is recorded", func() bool {
			own, err := c.lookUpRootPassword(t.Context())
			other, _ := iam.NewDirectory(c.client, time.Now).LookUpRootPassword(t.Context(), "never used")
			return err == nil && !own.DiffersFromLastStart && other.DiffersFromLastStart
		})
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		c, err := Start(t.Context(), with(conf.SourceDefault, "minioadmin"))
		if err == nil {
			err = c.Close()
		}
		if isRefused := strings.Contains(fmt.Sprint(err), "set MINIO_ROOT_USER"); isRefused != (chosen != "minioadmin") {
			t.Errorf("the default password after %q: %v", chosen, err)
		}
	}
}
