package harness

import (
	"cmp"
	"path/filepath"
	"testing"
)

// RootUser and RootPassword are the keys of the administrator of `ozone server` in secure mode.
const RootUser, RootPassword = "admin", "admin-password"

// serverIsReady is what `ozone server` prints when it serves S3.
const serverIsReady = "\nAPI: "

// StartServer is Start for `ozone server` on the given folders, with further arguments.
func StartServer(t *testing.T, folders string, args ...string) *Store {
	t.Helper()
	return Start(t, Options{Folders: folders, Args: args})
}

// addServer adds the process of `ozone server` or `ozone local run`.
func (s *Store) addServer(o Options, s3Port, omPort string) {
	folders, s3 := cmp.Or(o.Folders, filepath.Join(o.Dir, "data")), "127.0.0.1:"+s3Port
	s.Endpoint, s.OMAddress = "http://"+s3, "127.0.0.1:"+omPort
	s.Endpoints, s.OMAddresses = []string{s.Endpoint}, []string{s.OMAddress}
	s.Settings = []string{"ozone.om.address=" + s.OMAddress}

	p := NewProcess("ozone", o.Dir, filepath.Join(o.Bin, "ozone"))
	if o.Kind == LocalRun {
		p.ReadyText = "Ctrl-C stops it."
		p.Args = []string{"local", "run", "--data-dir", folders, "--s3g-port", s3Port, "--om-port", omPort}
	} else {
		p.ReadyText = serverIsReady
		// The root keys are for the tests that turn on secure mode.
		p.Args = []string{"server", folders, "--certs-dir", filepath.Join(o.Dir, "certs"), // not those of the developer
			"-D", "ozone.s3g.http-address=" + s3, "-D", "ozone.om.address=" + s.OMAddress,
			"-D", "mini.s3g.root.access.key=" + RootUser, "-D", "mini.s3g.root.secret.key=" + RootPassword,
			"-D", "ozone.security.enabled=false"}
	}
	p.Args = append(p.Args, flagsOf(settingsOf(o.Conf))...)
	s.Server, s.OM, s.OMs = p, p, []*Process{p}
}
