// Package release has the files of a release besides the programs. Its tests need neither a Kubernetes
// cluster nor systemd. The script .ci/kubernetes tests the chart in a cluster.
package release

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestUnits checks that the services of systemd start programs that the package has, with files that
// it has.
func TestUnits(t *testing.T) {
	testenv.Medium(t)
	packaged, err := os.ReadFile("deb")
	if err != nil {
		t.Fatal(err)
	}
	installation, err := os.ReadFile("systemd/postinstall") // creates a file with the administrator
	if err != nil {
		t.Fatal(err)
	}
	packaged = append(packaged, installation...)
	units, err := filepath.Glob("systemd/*.service")
	if err != nil {
		t.Fatal(err)
	}
	if len(units) != 4 {
		t.Fatalf("got the units %v, want 4", units)
	}
	for _, unit := range units {
		text, err := os.ReadFile(unit)
		if err != nil {
			t.Fatal(err)
		}
		start := regexp.MustCompile(`(?m)^ExecStart=/usr/lib/ozone/(ozone|om|datanode|s3g) `).FindSubmatch(text)
		if start == nil {
			t.Errorf("%s starts no program of the package", unit)
			continue
		}
		if _, err := os.Stat(filepath.Join("..", "cmd", string(start[1]))); err != nil {
			t.Error(err)
		}
		for _, file := range regexp.MustCompile(`(?m)^EnvironmentFile=-?(.*)$`).FindAllSubmatch(text, -1) {
			if !bytes.Contains(packaged, bytes.TrimPrefix(file[1], []byte("/"))) {
				t.Errorf("%s: %s is not in the package", unit, file[1])
			}
		}
	}
	c, err := conf.Load(conf.Options{File: "systemd/ozone-site.xml"})
	if err != nil {
		t.Error(err)
	} else if warnings := c.Warnings(); len(warnings) > 0 {
		t.Errorf("got the warnings %q, want none", warnings)
	}
}

// A server is not ready while it converts MinIO's folder, and Swarm stops a container that counts as unhealthy.
func TestHealthCheckOutlastsAConversion(t *testing.T) {
	testenv.Medium(t)
	dockerfile, err := os.ReadFile("../compose/Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(`HEALTHCHECK .*--start-period=(\S+)`).FindSubmatch(dockerfile)
	if match == nil {
		t.Fatal("the image's health check has no start period")
	}
	const week = 7 * 24 * time.Hour // 20 TB at 35 MB/s
	if period, _ := time.ParseDuration(string(match[1])); period < week {
		t.Errorf("the start period is %s, want at least %s", match[1], week)
	}
}
