package root

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// A host may reach om, but not the datanodes in their containers. One line then says how to run the command.
func TestHiddenDatanodes(t *testing.T) {
	t.Parallel()
	store := ozonetest.Start(t, ozonetest.Datanodes(3), ozonetest.Set("hdds.datanode.hostname", "127.0.0.2"))
	must(t, store.OMAddress(), "sh", "volume", "create", "vol1")
	must(t, store.OMAddress(), "sh", "bucket", "create", "vol1/bucket1")
	key := client.KeyRef{Volume: "vol1", Bucket: "bucket1", Key: "old"}
	_, err := standalone.ClientOf(store).PutObject(t.Context(), key, strings.NewReader("x"), client.PutOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"sh key cat vol1/bucket1/old", "sh key put vol1/bucket1/new root.go"} {
		r := runNetwork(t, store.OMAddress(), strings.Fields(command)...)
		if r.code == 0 {
			t.Errorf("%s has succeeded, want a failure: %s", command, r)
		}
		wantCount(t, r.err, "\n", 1)
		wantContains(t, r.err, "docker-compose exec om ozone")
	}
}
