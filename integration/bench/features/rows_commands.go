package features

import (
	"io"
	"os"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
)

// commandRows compare our commands with MinIO's mc. Both work on our store.
func commandRows() []row {
	files, fewFiles, objects := linear(3000, "files"), linear(300, "files"), linear(3000, "objects")
	listing, largeFile := linear(10_000, "objects"), linear(400, mib)
	const (
		copyUp   = "cp -q -r $files/top/ s/$bucket/top/"
		moveTree = "mv -q -r s/$bucket/top/ s/$bucket/new/"
		putFile  = "cp -q $file s/$object"
	)
	isMoved := inOrder(isBelow("new/"), isGone)
	return []row{
		newRow("mc-mirror-up", files, realMC, writeFiles, timed(mc("mirror -q $files s/$bucket")), isStored),
		newRow("mc-mirror-down", files, realMC, filled, timed(mc("mirror -q s/$bucket $out")), isDownloaded),
		newRow("mc-mirror-up-20ms", fewFiles, realMC,
			writeFiles, slowLink, timed(mc("mirror -q $files far/$bucket")), isStored),
		newRow("mc-mirror-down-20ms", fewFiles, realMC,
			filled, slowLink, timed(mc("mirror -q far/$bucket $out")), isDownloaded),
		newRow("mc-mirror-unchanged", linear(10_000, "files"), realMC,
			writeFiles, filled, repeated(mc("mirror -q $files s/$bucket")), isStored),
		newRow("mc-mirror-remove", objects, realMC,
			fill, command("mkdir $out"), timed(mc("mirror -q --remove $out s/$bucket")), isGone),
		newRow("mc-cp-tree-up", files, realMC, writeFiles, timed(mc(copyUp)), isStored),
		newRow("mc-cp-tree-within", objects, realMC,
			fill, timed(mc("cp -q -r s/$bucket/top/ s/$bucket/new/")), isBelow("new/"), isStored),
		newRow("mc-mv-tree", objects, realMC, fill, timed(mc(moveTree)), isMoved),
		newRow("mc-rm-tree", objects, realMC, fill, timed(mc("rm -r --force s/$bucket/top/")), isGone),
		newRow("mc-ls-r", listing, realMC, filled, repeated(mc("ls -r s/$bucket")), printsEachObject),
		newRow("mc-cp-large-up", largeFile, realMC, writeFiles, timed(mc(putFile)), isStored),
		newRow("mc-cp-large-within", largeFile, realMC,
			fill, timed(mc("cp -q s/$object s/$bucket/new/file")), isBelow("new/")),
		newRow("mc-cat", largeFile, realMC, filled, timed(mc("cat s/$object")), printsObject),
		newRow("mc-pipe", largeFile, realMC, writeFiles, timed(pipeFile), isStored),

		newRow("fs-put-tree", files, realMC,
			writeFiles, timed(commands("ozone fs -put $files/top s3://$bucket/top", "mc "+copyUp)), isStored),
		newRow("fs-get-tree", files, realMC,
			filled, timed(commands("ozone fs -get s3://$bucket/ $out", "mc cp -q -r s/$bucket/ $out/")), isDownloaded),
		newRow("fs-mv-tree", objects, realMC,
			fill, timed(commands("ozone fs -mv s3://$bucket/top s3://$bucket/new", "mc "+moveTree)), isMoved),
		newRow("fs-ls-R", listing, realMC,
			filled, repeated(commands("ozone fs -ls -R s3://$bucket/", "mc ls -r s/$bucket")), printsEachObject),
		newRow("fs-count", listing, realMC,
			filled, repeated(commands("ozone fs -count s3://$bucket/", "mc du s/$bucket")), printsCount),

		newRow("sh-key-info", flat(40, kib), realMC,
			filled, repeated(commands("ozone sh key info /s3v/$object", "mc stat s/$object")), prints("f0000000")),
		newRow("sh-key-put", largeFile, realMC,
			writeFiles, timed(commands("ozone sh key put /s3v/$object $file", "mc "+putFile)), isStored),
		newRow("sh-key-get", largeFile, realMC,
			filled, timed(commands("ozone sh key get /s3v/$object $out", "mc cp -q s/$object $out")), isDownloaded),
		newRow("command-start", flat(1, "run").atMost(), realMC,
			repeated(commands("ozone version", "mc --version")), prints("go1.")),
	}
}

// slowLink adds the alias far, which reaches the store with a round trip of 20 ms.
func slowLink(t *trial) error {
	link, err := meter.NewLink(t.store.Endpoint, 20*time.Millisecond)
	if err != nil {
		return err
	}
	t.env = append(t.env, "MC_HOST_far="+withKeys(link.URL))
	t.cleanups = append(t.cleanups, func() error {
		link.Close()
		return nil
	})
	return nil
}

func pipeFile(t *trial) error {
	file, err := os.Open(t.expand("file"))
	if err != nil {
		return err
	}
	defer file.Close()
	line := "mc pipe s/$object"
	if !t.isPeer {
		line = "ozone " + line
	}
	return t.runFrom(struct{ io.Reader }{file}, line) // through a pipe, which does not tell the size
}
