package standalone

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// A sector of the only copy of a container becomes zeros, and there is no checkpoint, as after a crash.
func TestZeroedSectorOfTheLastCopy(t *testing.T) {
	testenv.Long(t)
	for name, damage := range map[string]struct {
		offset int
		lost   []string
	}{"file header": {0, nil}, "record header": {4096, []string{"first"}}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := Options{DataDir: t.TempDir(), Conf: set(t, map[string]string{
				"mini.om.replication.settle": "0s", "hdds.scm.replication.thread.interval": "200ms",
			})}
			c, first, second := start(t, o), randomBody(1, 9000), randomBody(2, 9000)
			openBucket(t, c)
			do(t, "PUT", c.Endpoint()+"/bucket/first", first)
			do(t, "PUT", c.Endpoint()+"/bucket/second", second)
			path, _ := logWith(t, o.DataDir, first)
			if err := errors.Join(c.Close(), zeroSector(path, damage.offset)); err != nil {
				t.Fatal(err)
			}
			c = start(t, o)
			await(t, "the report names the lost objects", func(ctx context.Context) (any, bool) {
				var named []string
				err := c.Client().MissingObjects(ctx, func(o client.MissingObject) error {
					named = append(named, o.Key)
					return nil
				})
				return named, err == nil && slices.Equal(named, damage.lost)
			})
			if !bytes.Equal(do(t, "GET", c.Endpoint()+"/bucket/second", nil), second) {
				t.Error("the object behind the damage has other bytes")
			}
			if damage.lost == nil {
				awaitPassedCheck(t, c)
			}
		})
	}
}

// zeroSector damages a log and removes its checkpoint.
func zeroSector(path string, offset int) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	clear(content[offset:][:4096])
	return errors.Join(os.WriteFile(path, content, 0o600), os.Remove(strings.TrimSuffix(path, ".log")+".idx"))
}
