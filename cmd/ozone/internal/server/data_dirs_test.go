package server

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestDefaultFoldersHaveThatOfThePackage(t *testing.T) {
	service, err := os.ReadFile("../../../../release/systemd/ozone.service")
	if err != nil {
		t.Fatal(err)
	}
	isOfService := func(dir string) bool { return strings.Contains(string(service), "MINIO_VOLUMES="+dir+"\n") }
	if dirs := defaultFolders("node1"); !slices.ContainsFunc(dirs, isOfService) {
		t.Errorf("the folder of the service is not among %v", dirs)
	}
	if dirs := defaultFolders("127.0.0.2"); len(dirs) > 0 {
		t.Errorf("a trial on one host would look in %v", dirs)
	}
}

func TestSeveralURLsInOneArgumentAreRefused(t *testing.T) {
	for _, arg := range []string{"http://a{1...3}/disk http://b/disk", "http://a{1...3}/disk,http://b/disk"} {
		_, err := dataDirs(testEnvironment(t), []string{arg})
		if err == nil {
			t.Errorf("%v: got no error, want one", arg)
		} else if !strings.Contains(err.Error(), "an argument of its own") {
			t.Errorf("%v: got error %q, want it to contain %q", arg, err, "an argument of its own")
		}
	}
}
