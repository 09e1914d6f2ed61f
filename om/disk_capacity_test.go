package om

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/conf"
)

func TestStatedCapacityLimitsTheMetadataDisk(t *testing.T) {
	settings, err := conf.Load(conf.Options{Defines: []string{"ozone.om.db.dirs=" + t.TempDir(), "mini.disk.capacity=1MB"}})
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := FromConf(settings)
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{cfg: cfg}
	if capacity, _, err := s.diskSpace(); capacity != 1<<20 {
		t.Errorf("got a capacity of %d bytes (%v), want 1 MiB", capacity, err)
	}
}
