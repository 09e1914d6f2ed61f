package server

import (
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/datafolder"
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
	const variable = "MINIO_VOLUMES"
	volumes := strings.Fields(env.get(variable)) // read in any case, so that it is not reported as unsupported
	var err error
	var overridden []string
	if len(args) == 0 {
		if slices.ContainsFunc(volumes, filepath.IsAbs) && slices.ContainsFunc(volumes, isRelative) {
			return nil, cli.Usagef("%s=%s has absolute and relative folders, because spaces separate them: remove "+
				"comments, write a space in a name as in file:///My%%20Disk, and make each folder absolute",
				variable, env.get(variable))
		}
		if args, err = orImageDir(volumes); err != nil {
			return nil, err
		}
		// A store may have begun in other folders while a byte order mark hid the line of the file.
		if inEnvironment, isFromFile := env.replaced[variable]; isFromFile {
			others, _ := orImageDir(strings.Fields(inEnvironment)) // with an error, no store has begun there
			overridden, _ = datafolder.Parse(others...)
		}
	}
	if len(args) == 0 {
		return nil, cli.Usagef("missing argument <DIR>, the folder for the data")
	}
	for _, arg := range args {
		if strings.Count(arg, "://") > 1 {
			return nil, cli.Usagef("%q has several URLs: give each one as an argument of its own", arg)
		}
	}
	dirs, err := datafolder.ParseForStore(args...)
	if err == nil && !isCluster(dirs) {
		err = datafolder.CheckBeside(dirs, overridden...)
	}
	if err != nil {
		return nil, cli.Usagef("%v", err)
	}
	return dirs, nil
}

// isRelative reports whether a folder has no slash at its start, and no tag, scheme or quote before that.
func isRelative(dir string) bool { return !filepath.IsAbs(dir) && !strings.ContainsAny(dir, `[:"'`) }

// isCluster reports whether the folders are given by the URLs of their machines.
func isCluster(dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return strings.Contains(dir, "://") })
}

// orImageDir returns volumes or, without any, the data folder of a container image, if there is one.
func orImageDir(volumes []string) ([]string, error) {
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
