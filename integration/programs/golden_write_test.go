package programs

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// Each release leaves an archive in testdata/golden, with the folders of killed stores, their backups, and the
// responses that the release gave. Never change or remove an archive: users have disks in its format. The variable
// MINI_OZONE_BIN names the programs of the release, if they are not those of this tree.
//
//	go test ./integration/programs -run TestWriteGoldenData -golden.release=1.1.0
var goldenRelease = flag.String("golden.release", "", "write the golden data of this release")

func TestWriteGoldenData(t *testing.T) {
	testenv.Long(t)
	if *goldenRelease == "" {
		t.Skip("no -golden.release")
	}
	archive, dir := "testdata/golden/"+*goldenRelease+".tar.gz", t.TempDir()
	if _, err := os.Stat(archive); err == nil {
		t.Fatalf("%s exists", archive)
	}
	for name, layout := range goldenLayouts {
		t.Run(name, func(t *testing.T) { newGoldenStore(t, filepath.Join(dir, name), layout).write(layout) })
	}
	if !t.Failed() {
		check(t, harness.RunProgram(t.Context(), "tar", "--sparse", "--hole-detection=raw", "--no-wildcards-match-slash",
			"--exclude=./*/*.log", "-czf", archive, "-C", dir, "."))
	}
}

// write writes everything twice: the buckets "tables-…" before a clean stop, and "log-…" before a kill.
func (s *goldenStore) write(layout goldenLayout) {
	check(s.T, os.MkdirAll(s.dir, 0o755))
	if layout.oms > 0 {
		check(s.T, os.WriteFile(s.dir+"/admin.key", []byte(strings.Repeat("a", 64)), 0o600))
	}
	s.start(layout, "ozone.om.block.deleting.grace=1s", "ozone.block.deleting.service.interval=1s",
		"hdds.scm.replication.thread.interval=1s", "mini.om.replication.settle=1s",
		"ozone.om.open.key.expire.threshold=2s")
	if !s.openMode {
		s.ozone("mc", "admin", "user", "add", "store", "app", "app-password")
		s.ozone("mc", "admin", "policy", "attach", "store", "consoleAdmin", "--user", "app")
	}
	s.retireContainer()
	check(s.T, s.run.Stop())

	sseKeys := layout.sseKeys()
	if layout.folders != "" {
		sseKeys = "ozone.s3g.sse.key.file=" + s.keys + "/sse.key"
		if _, err := os.Stat(s.keys + "/sse.key"); err != nil { // not every release makes a key
			check(s.T, os.WriteFile(s.keys+"/sse.key", []byte("k1:"+strings.Repeat("k", 43)+"=\n"), 0o600))
		}
	}
	var requests []string
	for _, prefix := range []string{"tables", "log"} {
		seed := s.TempDir()
		check(s.T, os.Mkdir(seed+"/"+prefix+"-seeded", 0o755))
		check(s.T, os.WriteFile(seed+"/"+prefix+"-seeded/file.txt", []byte("seeded"), 0o644))
		s.start(layout, "mini.om.marker.period=1h", "mini.s3g.seed.dir="+seed)
		bucket := "/" + prefix
		requests = slices.Concat(requests, s.writeObjects(bucket+"-plain"), s.writeVersions(bucket+"-locked"),
			s.writeSettings(bucket+"-settings"), s.writeHistory(bucket+"-plain"), s.writeIAM(prefix, bucket+"-plain"),
			s.leaveWork(bucket+"-waiting"))
		s.admin("admin check")
		if prefix == "tables" {
			s.admin("backup run --new ./backup -D " + sseKeys)
			check(s.T, s.run.Stop())
		}
	}
	responses := map[string]goldenResponse{}
	for _, request := range requests {
		responses[request] = s.get(request)
	}
	s.admin("backup run ./backup -D " + sseKeys)
	s.run.Kill()
	encoded, err := json.MarshalIndent(responses, "", " ")
	check(s.T, errors.Join(err, os.WriteFile(filepath.Join(s.dir, "responses.json"), encoded, 0o644)))
	if layout == goldenLayouts["one-folder"] {
		s.ozone("backup", "restore", "./backup", "./trial")
	}
}

// retireContainer empties the first container of a new store, and waits until om has forgotten it.
func (s *goldenStore) retireContainer() {
	s.send("PUT", "/scratch", "")
	s.admin("sh bucket update s3v/scratch --undo-window off")
	s.send("PUT", "/scratch/gone", "gone")
	s.admin("admin container close 1")
	s.send("DELETE", "/scratch/gone", "")
	testenv.Eventually(s.T, "om forgets container 1", func() bool {
		var containers []struct{ ContainerID int }
		check(s.T, json.Unmarshal([]byte(s.admin("admin container list")), &containers))
		return len(containers) == 0 || containers[0].ContainerID != 1
	})
}

// writeObjects writes objects of each layout. Like the next methods, it returns the requests that show the result.
func (s *goldenStore) writeObjects(b string) (requests []string) {
	s.send("PUT", b, "")
	s.send("DELETE", b+"?publicAccessBlock", "")
	s.send("PUT", b+"/empty", "")
	s.send("PUT", b+"/small", "small", "X-Amz-Meta-Colour", "red", "X-Amz-Tagging", "a=b")
	s.send("PUT", b+"/large", goldenText(40_000))
	s.send("PUT", b+"/encrypted", "secret", "X-Amz-Server-Side-Encryption", "AES256")
	s.send("PUT", b+"/copy", "", "X-Amz-Copy-Source", b+"/large")
	s.send("PUT", b+"/public/by-policy", "by policy")
	s.send("PUT", b+"/by-acl", "by ACL", "X-Amz-Acl", "public-read")
	s.send("PUT", b+"/appended", "first")
	for i := range table.InlinePieces / 2 { // more blocks and parts than the object's own row holds
		s.send("PUT", b+"/appended", fmt.Sprintf("%5d", i), "X-Amz-Write-Offset-Bytes", fmt.Sprint(5+5*i))
	}
	s.send("PUT", "/scratch/gone", "", "X-Amz-Copy-Source", b+"/appended")
	s.send("PUT", "/scratch/gone", "gone") // the former list of blocks waits for its deletion
	s.send("DELETE", "/scratch/gone", "")  // and so does this block
	id, err := s.s3.CreateUpload(b + "/parts")
	check(s.T, err)
	etag, err := s.s3.PutPart(b+"/parts", id, 1, []byte("part"))
	check(s.T, err)
	_, err = s.s3.Complete(b+"/parts", id, []string{etag})
	check(s.T, err)
	s.send("PUT", b+"?policy", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*",
		"Action":"s3:GetObject","Resource":"arn:aws:s3:::`+b[1:]+`/public/*"}]}`)
	return []string{b + "?list-type=2", b + "?policy", b + "/empty", b + "/small", b + "/small?tagging", b + "/large",
		b + "/encrypted", b + "/copy", b + "/appended", b + "/parts?partNumber=1", b + "/by-acl?acl",
		"anonymous " + b + "/public/by-policy", "anonymous " + b + "/by-acl", "anonymous " + b + "/small"}
}

func (s *goldenStore) writeVersions(b string) (requests []string) {
	s.send("PUT", b, "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	held := s.send("PUT", b+"/key", "held", "X-Amz-Object-Lock-Legal-Hold", "ON",
		"X-Amz-Object-Lock-Mode", "COMPLIANCE", "X-Amz-Object-Lock-Retain-Until-Date", "2100-01-01T00:00:00Z")
	s.send("PUT", b+"/key", "newer")
	s.send("DELETE", b+"/key", "")
	return []string{b + "?versions", b + "?object-lock", b + "/key?versionId=" + held.Get("X-Amz-Version-Id")}
}

const enableVersioning = `<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>`

// writeSettings also leaves a null version that is not current.
func (s *goldenStore) writeSettings(b string) (requests []string) {
	s.send("PUT", b, "")
	s.send("PUT", b+"/key", "null version")
	for setting, document := range map[string]string{
		"versioning": enableVersioning,
		"tagging":    `<Tagging><TagSet><Tag><Key>team</Key><Value>blue</Value></Tag></TagSet></Tagging>`,
		"lifecycle": `<LifecycleConfiguration><Rule><ID>old</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix>
			</Filter><Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>`,
		"cors": `<CORSConfiguration><CORSRule><AllowedOrigin>https://example.com</AllowedOrigin>
			<AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>`,
		"encryption": `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>
			<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>
			</ServerSideEncryptionConfiguration>`,
		"publicAccessBlock": `<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy>
			</PublicAccessBlockConfiguration>`,
	} {
		s.send("PUT", b+"?"+setting, document)
		requests = append(requests, b+"?"+setting)
	}
	s.send("PUT", b+"/key", "encrypted by default")
	s.admin("sh bucket setquota s3v" + b + " --space-quota 1GB")
	return append(requests, b+"?versions", b+"/key", b+"/key?versionId=null")
}

func (s *goldenStore) writeHistory(b string) (requests []string) {
	s.send("PUT", b+"/deleted", "only in the snapshot")
	s.admin("sh snapshot create s3v" + b + " before")
	s.send("DELETE", b+"/deleted", "")
	s.admin("sh bucket fork s3v" + b + " s3v" + b + "-fork --at before")
	s.send("PUT", b+"-fork/small", "changed in the fork")
	return []string{"admin " + b + "/.snapshot/before/deleted", b + "-fork/deleted", b + "-fork/small"}
}

// writeIAM creates users and keys whose names begin with prefix, some of which may read the bucket.
func (s *goldenStore) writeIAM(prefix, b string) (requests []string) {
	if s.openMode {
		return nil
	}
	member, disabled, key, s3User := prefix+"-member", prefix+"-disabled", prefix+"-key", prefix+"-s3user"
	mc := func(command string) { s.ozone(strings.Fields("mc admin " + command)...) }
	mc("user add store " + member + " " + member + "-password")
	mc("user add store " + disabled + " " + disabled + "-password")
	mc("group add store " + prefix + " " + member + " " + disabled)
	mc("policy attach store readonly --group " + prefix)
	mc("user disable store " + disabled)
	mc("accesskey create store " + member + " --access-key " + key + " --secret-key " + key + "-password")
	s.admin("s3 user create " + s3User + " --email " + s3User + "@example.com")
	s.admin("s3 getsecret -u " + s3User)
	s.admin("s3 setsecret -u " + s3User + " -s " + s3User + "-password")
	s.send("PUT", b+"/granted", "by e-mail", "X-Amz-Grant-Read", "emailAddress="+s3User+"@example.com")

	s.iam(url.Values{"Action": {"CreateRole"}, "RoleName": {prefix}, "AssumeRolePolicyDocument": {`{
		"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRole",
		"Principal":{"AWS":"arn:aws:iam::000000000000:user/app"}}}`}})
	return []string{member + " " + b + "/small", disabled + " " + b + "/small", key + " " + b + "/small",
		s3User + " " + b + "/small", s3User + " " + b + "/granted"}
}

// leaveWork leaves an unfinished upload, and an object whose event and whose replica wait for their targets.
func (s *goldenStore) leaveWork(b string) (requests []string) {
	for _, bucket := range []string{b, b + "-replica"} {
		s.send("PUT", bucket, "")
		s.send("PUT", bucket+"?versioning", enableVersioning)
	}
	s.bringUpTargets(b + "-replica")
	s.send("PUT", b+"?notification", `<NotificationConfiguration><QueueConfiguration><Id>all</Id>
		<Queue>arn:minio:sqs::hook:webhook</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration>
		</NotificationConfiguration>`)
	s.admin("replicate add " + b[1:] + " http://app:app-password@replica.test" + b + "-replica")
	s.targets.Store(nil)
	s.send("PUT", b+"/waits", "waits")
	id, err := s.s3.CreateUpload(b + "/unfinished")
	check(s.T, err)
	_, err = s.s3.PutPart(b+"/unfinished", id, 1, []byte("unfinished"))
	check(s.T, err)
	return []string{b + "?notification", b + "?replication", b + "?uploads", b + "/unfinished?uploadId=" + id}
}

// goldenText returns text of at least this size that compresses well, and in which misplaced bytes show.
func goldenText(size int) string {
	var text strings.Builder
	for text.Len() < size {
		fmt.Fprintf(&text, "%100d", text.Len())
	}
	return text.String()
}
