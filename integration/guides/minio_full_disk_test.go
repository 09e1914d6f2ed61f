package guides

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/miniovolume"
)

// TestMoveOneBucketAtATime follows the guide for a disk that has no room for a second copy of MinIO's objects.
func TestMoveOneBucketAtATime(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := miniovolume.Unpack(t, miniovolume.Newer)
	steps := strings.SplitN(codeBlocks(t, "../../docs/guides/minio.md", "bash"), "\n", 3)
	r := newTutorialReader(t)
	r.do(`export MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=admin-example
		export AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY=admin-example
		export MC_HOST_reader=http://reader:reader-example@127.0.0.1:9000`)
	r.do("in_background ozone " + steps[0])
	r.do("for bucket in $(ls /data | grep -vx LAST); do " + steps[1] + "; done")
	r.do(steps[2])
	r.do(`test "$(ls -A /data)" = .mini-ozone
		stop_service ozone
		in_background ozone ozone server /data --address 127.0.0.1:9000
		ozone mc cat reader/files/a-b`)
	r.run("/data", dir, "BUCKET", "$bucket", "LAST", "empty")
}
