package server

import (
	"net"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
)

// Folders for the data in images that people replace with ours.
var imageDirs = []string{"/bitnami/minio/data", "/data"}

// packageDir is the folder for the data in release/systemd/ozone.service.
const packageDir = "/var/lib/ozone/data"

// defaultFolders returns the folders in which the machine with this name may have the data of a single server. A
// loopback address stands for a trial on one host, which has nothing to do with the server of that host.
func defaultFolders(host string) []string {
	if net.ParseIP(host).IsLoopback() {
		return nil
	}
	return append([]string{packageDir}, imageDirs...)
}

// dataDirs returns the folders for the data: the arguments, or MINIO_VOLUMES, or the one of the
// image. In a cluster, they are URLs.
func dataDirs(env *environment, args []string) ([]string, error) {
	args, err := argumentsOrDefault(env, args)
	if err != nil {
		return nil, err
	}
	var dirs []string
	for _, arg := range args {
		if strings.Count(arg, "://") > 1 {
			return nil, cli.Usagef("%q has several URLs: give each one as an argument of its own", arg)
		}
		expanded, err := cli.ExpandFolders(arg)
		if err != nil {
			return nil, err
		}
		dirs = append(dirs, expanded...)
	}
	if len(dirs) == 0 {
		return nil, cli.Usagef("missing argument <DIR>, the folder for the data")
	}
	return dirs, nil
}

// argumentsOrDefault returns args. Without any, it falls back to MINIO_VOLUMES, and then to the data folder of a
// container image.
func argumentsOrDefault(env *environment, args []string) ([]string, error) {
	volumes := strings.Fields(env.get("MINIO_VOLUMES")) // read in any case, so that it is not reported as unsupported
	if len(args) > 0 {
		return args, nil
	}
	if len(volumes) > 0 {
		return volumes, nil
	}
	for _, dir := range imageDirs {
		found, err := presence.Exists(dir)
		if err != nil {
			return nil, err
		}
		if found {
			return []string{dir}, nil
		}
	}
	return nil, nil
}
