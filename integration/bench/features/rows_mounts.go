package features

import (
	"cmp"
	"context"
	"fmt"
	"os"

	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// mountRows work in a bucket that goofys has mounted. It has uploaded a file when close returns.
func mountRows() []row {
	largeFile := linear(400, mib)
	return []row{
		newRow("goofys-ls-lR", linear(3000, "files"), minio,
			filled, mount, timed(command("ls -lR $out")), printsEachObject).with(goofys),
		newRow("goofys-cp-tree", linear(1000, "files"), minio,
			writeFiles, mount, timed(command("cp -r $files/top $out")), isStored).with(goofys),
		newRow("goofys-write", largeFile, minio,
			writeFiles, mount, timed(command("dd if=$file of=$out/file bs=1M")), isBelow("")).with(goofys),
		newRow("goofys-read", largeFile, minio,
			filled, mount, timed(command("cat $out/"+key(0))), printsObject).with(goofys),
	}
}

// mount mounts the bucket at $out until the end of the trial.
func mount(t *trial) error {
	p := harness.NewProcess("goofys", t.scratch, t.programs["goofys"],
		"-f", "--endpoint", t.store.Endpoint, "--region", "us-east-1", t.bucket, t.out())
	p.Home = t.scratch
	p.Env = t.environment()
	p.ReadyText = "successfully mounted"
	t.cleanups = append(t.cleanups, p.Close)
	if err := cmp.Or(os.Mkdir(t.out(), 0o700), p.Start()); err != nil {
		return err
	}
	if err := p.WaitReady(t.ctx); err != nil {
		return fmt.Errorf("goofys: %w\n%s", err, p.Tail(2<<10))
	}
	t.daemons = append(t.daemons, p.PID())
	t.cleanups = append(t.cleanups, func() error {
		return harness.RunProgram(context.WithoutCancel(t.ctx), "fusermount3", "-uz", t.out())
	})
	return nil
}
