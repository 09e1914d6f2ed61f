package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
)

func TestMinIOStorageClasses(t *testing.T) {
	for _, tc := range []struct {
		variable string
		folders  int
		want     string // default and last class; "": refused
	}{
		{"STANDARD=EC:2", 4, "rs-2-2-1024k GLACIER_IR=auto"},
		{"STANDARD=EC:1", 3, "rs-2-1-1024k GLACIER_IR=auto"},
		{"STANDARD=EC:4", 20, "rs-12-4-1024k GLACIER_IR=auto"},
		{"STANDARD=EC:2", 1, "none GLACIER_IR=auto"},
		{"RRS=EC:1", 4, "none REDUCED_REDUNDANCY=rs-3-1-1024k"},
		{"STANDARD=EC:3", 4, ""},
		{"STANDARD=EC:0", 4, ""},
		{"STANDARD=2", 4, ""},
	} {
		env, err := newEnvironment([]string{"MINIO_STORAGE_CLASS_" + tc.variable})
		if err != nil {
			t.Fatal(err)
		}
		c, got := conf.Default(), ""
		folders := []string{fmt.Sprintf("/disk{1...%d}", tc.folders)}
		if _, err = new(options).chooseFolders(t.Context(), &cli.Session{}, c, env, folders); err == nil {
			classes := c.Strings("mini.s3g.storage.classes")
			got = strings.Join([]string{c.String("mini.om.encoding.default"), classes[len(classes)-1]}, " ")
		}
		if got != tc.want {
			t.Errorf("%s with %d folders: %q, %v", tc.variable, tc.folders, got, err)
		}
	}
}
