package disks

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

func TestCopyOfMasterKeysDoesNotStaySilently(t *testing.T) {
	keys := sse.NewKeyFile()
	configured, _ := sse.ParseKeyring(keys)
	for name, c := range map[string]struct {
		content []byte
		stays   bool
	}{"same": {keys, false}, "damaged": {keys[:len(keys)-5], true}, "other": {sse.NewKeyFile(), true}, "none": {}} {
		folder, err := os.OpenRoot(t.TempDir())
		if err == nil && c.content != nil {
			err = replaceFile(folder, KeyCopy(SSEKey), c.content)
		}
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		err = DropMasterKeyCopy(folder, configured, zerolog.New(&log))
		_, missing := folder.Stat(KeyCopy(SSEKey))
		err = errors.Join(err, folder.Close())
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if stays := missing == nil; stays != c.stays {
			t.Errorf("%s: the copy stays: %t, want %t (%v)", name, stays, c.stays, missing)
		}
		if strings.Contains(log.String(), KeyCopy(SSEKey)) != c.stays {
			t.Errorf("%s: the log has %q, want it to name the copy: %t", name, log.String(), c.stays)
		}
	}
}
