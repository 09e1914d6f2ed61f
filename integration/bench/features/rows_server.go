package features

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// serverRows time what an operator does with a whole store.
func serverRows() []row {
	objects := flat(10_000, "objects")
	stop := func(t *trial) error {
		t.s3.HTTP.CloseIdleConnections()
		return t.store.Stop()
	}
	return []row{
		newRow("server-stop", objects, minio, fill, timed(stop), (*trial).startStore, isStored).with(emptyStore),
		newRow("server-start", objects, minio, fill, stop, timed((*trial).startStore), isStored).with(emptyStore),
		newRow("fixture-seed", linear(1000, "files"), minio, writeFiles, stop, prepareFixture,
			timed(inOrder((*trial).startStore,
				bySide(inOrder(), inOrder(command("mc mb s/top"), command("mc mirror $files/top s/top"))))),
			func(t *trial) error { return t.expectObjects("top", "", t.content()) }).with(emptyStore),
		newRow("admin-status", objects, minio,
			filled, repeated(commands("ozone admin status", "ozone mc admin info s")),
			bySide(prints("Objects"), prints("online"))),
		newRow("admin-check", linear(30_000, "objects"), noPeer,
			fill, timed(command("ozone admin check")), prints("The check has passed.")).with(emptyStore),
	}
}

// prepareFixture gives the trial a store that has never run. Ours is a fixture, with the files as its seed.
func prepareFixture(t *trial) (err error) {
	s := &store{}
	program := t.programs["ozone"]
	if t.isPeer {
		program = t.programs["minio"]
	}
	if s.Store, err = meter.NewStore(program, meter.Folders(1)); err != nil {
		return err
	}
	s.s3 = newClient(s.Endpoint)
	s.Server.Home = s.Dir
	if !t.isPeer {
		s.Server.Args = []string{"local", "run", "--fixture", "--seed", t.files(),
			"--s3g-port", s.Endpoint[strings.LastIndex(s.Endpoint, ":")+1:],
			"-Dmini.s3g.root.access.key=" + harness.RootUser, "-Dmini.s3g.root.secret.key=" + harness.RootPassword}
	}
	t.use(s)
	t.cleanups = append(t.cleanups, s.close)
	return nil
}
