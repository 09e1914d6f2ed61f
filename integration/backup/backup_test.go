package backup

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse/ssetest"
)

const backupPassword = "mini.backup.password=correct-horse"

// photos is a user with a versioned bucket, which is what has to survive a fire.
type photos struct {
	t        *testing.T
	secret   string
	versions map[[2]string][]byte // by key and version id
}

func newPhotos(admin harness.Operator, endpoint string) *photos {
	t := admin.T
	secret := regexp.MustCompile(`awsSecret=(\S+)`).FindStringSubmatch(admin.Run("s3 getsecret -u alice"))
	p := &photos{t: t, secret: secret[1], versions: map[[2]string][]byte{}}
	s3 := p.client(endpoint)
	check(t, s3.MakeBucket(t.Context(), "photos", minio.MakeBucketOptions{}))
	check(t, s3.EnableVersioning(t.Context(), "photos"))
	return p
}

func (p *photos) client(endpoint string) *minio.Client {
	s3, err := minio.New(strings.TrimPrefix(endpoint, "http://"),
		&minio.Options{Creds: credentials.NewStaticV4("alice", p.secret, ""), Region: "us-east-1"})
	check(p.t, err)
	return s3
}

// add writes a version of each size, every other one encrypted.
func (p *photos) add(endpoint string, sizes ...int) {
	for i, size := range sizes {
		content, o := make([]byte, size), minio.PutObjectOptions{DisableMultipart: true, DisableContentSha256: true}
		_, _ = rand.NewChaCha8([32]byte{byte(len(p.versions))}).Read(content)
		if i%2 == 1 {
			o.ServerSideEncryption = encrypt.NewSSE()
		}
		info, err := p.client(endpoint).PutObject(p.t.Context(), "photos", fmt.Sprint(i), bytes.NewReader(content), int64(size), o)
		check(p.t, err)
		p.versions[[2]string{info.Key, info.VersionID}] = content
	}
}

// check reads all versions, and the middle of each.
func (p *photos) check(endpoint string) {
	p.t.Helper()
	s3, listed := p.client(endpoint), 0
	for o := range s3.ListObjectsIter(p.t.Context(), "photos", minio.ListObjectsOptions{WithVersions: true}) {
		check(p.t, o.Err)
		listed++
		whole := p.versions[[2]string{o.Key, strings.ReplaceAll(o.VersionID, "-", "")}] // an import adds dashes
		for _, from := range []int{len(whole) / 2, 0} {
			get := minio.GetObjectOptions{VersionID: o.VersionID}
			if from > 0 {
				check(p.t, get.SetRange(int64(from), 0))
			}
			body, err := s3.GetObject(p.t.Context(), "photos", o.Key, get)
			check(p.t, err)
			got, err := io.ReadAll(body)
			if err != nil {
				p.t.Fatalf("%v from byte %v: got error %v, want none", o.Key, from, err)
			}
			if !bytes.Equal(got, whole[from:]) {
				p.t.Fatalf("%v from byte %v: got %d bytes that differ from the %d wanted",
					o.Key, from, len(got), len(whole[from:]))
			}
		}
	}
	if listed != len(p.versions) {
		p.t.Errorf("%d versions, want %d", listed, len(p.versions))
	}
}

// newKeyFile makes a master key, and returns the setting that names its file.
func newKeyFile(t *testing.T) string {
	path := t.TempDir() + "/sse.key"
	check(t, sse.CreateKeyFile(path))
	return "ozone.s3g.sse.key.file=" + path
}

// TestFireOnOneMachine follows docs/guides/backup.md in secure mode: six disks are backed up to a folder and lost, and
// are restored onto four.
func TestFireOnOneMachine(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	usb := dir + "/usb"
	keyFile := newKeyFile(t)
	start := func(folders string, settings ...string) (*harness.Store, harness.Operator) {
		args := []string{"-D", "ozone.security.enabled=true", "-D", backupPassword, "-D", "mini.backup.interval=1s",
			"-D", "hdds.heartbeat.interval=1s", "-D", "hdds.scm.replication.thread.interval=1s"}
		for _, s := range settings {
			args = append(args, "-D", s)
		}
		store := harness.StartServer(t, dir+"/"+folders, args...)
		first := dir + "/" + strings.Replace(strings.Replace(folders, "{1...6}", "1", 1), "{1...4}", "1", 1)
		return store, store.Admin(t, "-D", backupPassword, "-D", "ozone.admin.key.file="+first+"/admin.key",
			"-D", keyFile)
	}
	store, admin := start("old{1...6}", "mini.backup.to="+usb, keyFile) // the restored store gets the key from the backup
	p := newPhotos(admin, store.Endpoint)
	p.add(store.Endpoint, 20<<20+5, 9<<20, 0, 4<<10, 300<<10)
	admin.AwaitStatus("is its disk mounted?")
	admin.Refuses("backup run "+usb, "is its disk mounted?")
	admin.Run("backup run --new "+usb, "Backed up")
	p.add(store.Endpoint, 1, 100<<10)
	admin.Run("backup run "+usb, "Backed up")
	admin.AwaitStatus("Healthy.", "Backup     complete up to")
	admin.Run("sh bucket purge-history s3v/photos -y", "The backup keeps the data for")
	store.Kill()

	offline := harness.NewOperator(t, "-D", backupPassword)
	check(t, os.Remove(usb+"/key.copy"))
	offline.Refuses("backup verify "+usb, "depend on the other key file")
	check(t, exec.Command("cp", usb+"/key", usb+"/key.copy").Run())
	offline.Run("backup verify "+usb, "can be restored")
	harness.NewOperator(t, "-D", backupPassword+"x").Refuses("backup restore "+usb+" "+dir+"/new",
		"the password is wrong")
	offline.Refuses("backup restore "+usb+" "+dir+"/old{1...6}", "only into empty folders")
	offline.Refuses("backup restore "+usb+" "+dir+"/new --at 2001-01-01T00:00", "the oldest restore point is from")
	check(t, os.Rename(usb+"/packs", dir+"/packs"))
	offline.Refuses("backup restore "+usb+" "+dir+"/new{1...4}", "--incomplete")
	offline.Refuses("backup verify "+usb, "are damaged")
	check(t, os.Rename(dir+"/packs", usb+"/packs"))
	chains, _ := filepath.Glob(usb + "/points/*")
	check(t, os.Rename(chains[0], dir+"/chain")) // as MinIO shows it if an object has the name of the folder
	check(t, os.WriteFile(chains[0], nil, 0o600))
	offline.Refuses("backup restore "+usb+" "+dir+"/new{1...4}", "may hide files")
	check(t, os.Remove(chains[0]))
	check(t, os.Rename(dir+"/chain", chains[0]))

	offline.Run("backup restore "+usb+" "+dir+"/trial", "7 versions")
	store, admin = start("trial", "mini.backup.from="+usb)
	p.check(store.Endpoint)
	admin.AwaitStatus("This is a trial restore", "not copied to the disks")
	if out, err := admin.Try("admin ok-to-stop " + dir + "/trial"); err == nil {
		t.Errorf("ok-to-stop with the repository on the same disk: got no error, want one\n%v", out)
	} else if !strings.Contains(out, "backup in "+usb) {
		t.Errorf("the answer must count the repository on the same disk: got %q, want it to contain %q",
			out, "backup in "+usb)
	}
	check(t, store.Stop())
	offline.Refuses("server --address 127.0.0.1:0 "+dir+"/trial", "MINIO_ROOT_USER")

	check(t, os.MkdirAll(dir+"/new1/om/restoring", 0o700)) // as after a restore that was killed
	for _, folders := range []string{"/new1", "/new{1...4}"} {
		offline.Refuses("local run --s3g-port 0 --om-port 0 --data-dir "+dir+folders, "has not finished")
	}
	offline.Run("backup restore "+usb+" "+dir+"/new{1...4}", "ozone server")
	store, admin = start("new{1...4}", "mini.backup.to="+usb)
	p.check(store.Endpoint)
	p.add(store.Endpoint, 50<<10)
	admin.AwaitOutput("backup wait", "All objects are on the disks")
	check(t, os.Rename(usb, usb+".away"))
	p.check(store.Endpoint)
	check(t, os.Rename(usb+".away", usb))
	admin.Run("backup resume --force", "not a trial any more") // the last point may be that of "backup run"
	admin.AwaitOutput("backup list "+usb, "of the store that was restored")
	admin.Refuses("backup forget", "still runs")
	admin.AwaitPassedCheck()
	store.Kill()

	packs, _ := filepath.Glob(usb + "/packs/*/*")
	for _, name := range packs {
		if content, _ := os.ReadFile(name); len(content) > 9<<20 {
			content[len(content)/2] ^= 1
			check(t, os.WriteFile(name, content, 0o600))
		}
	}
	offline.Run("backup restore " + usb + " " + dir + "/damaged{1...4}")
	_, admin = start("damaged{1...4}", "mini.backup.from="+usb)
	admin.Await("the restore ends without some objects", func() bool {
		out, err := admin.Try("backup wait")
		if err == nil {
			t.Fatal(out)
		}
		return strings.Contains(err.Error(), "some objects cannot be read")
	})
	if out, _ := admin.Try("admin check"); !harness.ContainsAll(out, []string{"ERROR lost-blocks", "/s3v/photos/"}) {
		t.Errorf("the check finds:\n%s", out)
	}
}

// TestFireInACluster loses a secure cluster with three oms, and restores it from a bucket with object lock onto
// another. The bucket is in the real MinIO if that is installed.
func TestFireInACluster(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	repository := "http://vault:vault-secret@" + startVault(t) + "/vault/store"
	options := func(name, omDir string) harness.Options {
		check(t, os.MkdirAll(filepath.Join(dir, name), 0o700))
		return harness.Options{Kind: harness.Separate, Dir: filepath.Join(dir, name), OMs: 3, Gateways: 2,
			Conf: map[string]string{
				"ozone.security.enabled": "true", "ozone.admin.key.file": omDir + "/admin.key",
				"ozone.om.s3.secret.key.file": omDir + "/secret.key", "ozone.s3g.sse.key.file": omDir + "/sse.key",
				"mini.backup.to": repository, "mini.backup.password": "correct-horse", "mini.backup.interval": "1s",
				"mini.backup.address": "127.0.0.1:0", "hdds.scm.replication.thread.interval": "1s"}}
	}
	keys := t.TempDir()
	for _, name := range []string{"admin.key", "secret.key"} {
		check(t, os.WriteFile(keys+"/"+name, fmt.Appendf(nil, "%064x\n", rand.Uint64()), 0o600))
	}
	check(t, sse.CreateKeyFile(keys+"/sse.key"))
	old := harness.Start(t, options("old", keys))
	admin := old.Admin(t)
	p := newPhotos(admin, old.Endpoint)
	p.add(old.Endpoint, 10<<20, 4<<10)
	admin.AwaitOutput("backup verify "+repository, "10 MiB were read")
	admin.AwaitStatus("locked")
	admin.Run("backup run "+repository, "Backed up")
	old.Kill()

	omDir := filepath.Join(dir, "new", "om1")
	harness.NewOperator(t, "-D", backupPassword).Run("backup restore "+repository+" --id om1 --om-dir "+omDir, "2 versions")
	check(t, os.WriteFile(omDir+"/admin.key", fmt.Appendf(nil, "%064x\n", rand.Uint64()), 0o600))
	restored := harness.Start(t, options("new", omDir))
	admin = restored.Admin(t)
	admin.Await("the backup is served", func() bool {
		status, err := admin.Try("admin status")
		return err == nil && !strings.Contains(status, "cannot be read")
	})
	p.check(restored.Endpoints[1])
	admin.AwaitOutput("backup wait", "All objects are on the disks")
	p.check(restored.Endpoint)
	admin.AwaitPassedCheck()
}

// TestReplicaIsUncheckedAfterARestore restores an object that the original has deleted at its replica. Both
// have several disks.
func TestReplicaIsUncheckedAfterARestore(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir, other := t.TempDir(), harness.StartServer(t, t.TempDir())
	start := func(name string, args ...string) (*harness.Store, harness.Operator) {
		store := harness.StartServer(t, dir+name, append(args, "-D", backupPassword)...)
		return store, store.Admin(t, "-D", backupPassword)
	}
	send := func(method string, to *harness.Store, path string) s3raw.Response {
		resp := s3raw.New(to.Endpoint).Do(t.Context(), method, path, nil)
		check(t, resp.Err)
		return resp
	}
	store, admin := start("/old{1...4}")
	send("PUT", other, "/copies")
	send("PUT", store, "/photos")
	send("PUT", store, "/photos/key")
	admin.Run("replicate add photos " + strings.Replace(other.Endpoint, "//", "//key:secret@", 1) + "/copies")
	admin.Run("replicate wait photos")
	admin.Run("backup run --without-keys --new " + dir + "/usb")
	send("DELETE", store, "/photos/key")
	admin.Run("replicate wait photos")
	store.Kill()

	admin.Run("backup restore " + dir + "/usb " + dir + "/new{1...4}")
	store, admin = start("/new{1...4}", "-D", "mini.backup.from="+dir+"/usb")
	const advice = `"ozone replicate resync photos"`
	admin.Run("backup resume --force", advice)
	admin.Run("replicate ls photos", "not checked", advice)
	admin.AwaitStatus("nothing is known to be complete", advice)
	admin.Refuses("replicate wait photos", advice)
	want := func(status string, there int) {
		t.Helper()
		s3, err := minio.New(strings.TrimPrefix(store.Endpoint, "http://"), &minio.Options{})
		check(t, err)
		_, err = s3.GetBucketReplicationMetricsV2(t.Context(), "photos") // as "mc replicate status" does
		if (err == nil) != (status != "") {
			t.Errorf("MinIO's metrics: got error %v, want success: %v", err, status != "")
		} else if err != nil && !strings.Contains(err.Error(), advice) {
			t.Errorf("MinIO's metrics: got error %q, want it to contain %q", err, advice)
		}
		got := send("HEAD", store, "/photos/key").Header.Get("X-Amz-Replication-Status")
		code := send("HEAD", other, "/copies/key").Status
		if got != status {
			t.Errorf("replication status: got %q, want %q", got, status)
		}
		if code != there {
			t.Errorf("HTTP status of the replica: got %v, want %v", code, there)
		}
	}
	want("", http.StatusNotFound)
	admin.Run("replicate resync photos")
	admin.Run("replicate wait photos")
	admin.Run("replicate ls photos", "nothing waits\n")
	want("COMPLETED", http.StatusOK)
	admin.AwaitPassedCheck()
}

// TestHiddenAndForgedPoints uses a stolen key of the backup's bucket, which is in the real MinIO if that is installed.
func TestHiddenAndForgedPoints(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	ctx, dir, address := t.Context(), t.TempDir(), startVault(t)
	repository := "http://vault:vault-secret@" + address + "/vault/all/store"
	thief, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4("vault", "vault-secret", "")})
	check(t, err)
	store := harness.StartServer(t, dir+"/old", "-D", "ozone.security.enabled=true")
	admin := store.Admin(t, "-D", backupPassword, "-D", "ozone.admin.key.file="+dir+"/old/admin.key")
	p := newPhotos(admin, store.Endpoint)
	for range 2 {
		p.add(store.Endpoint, 100<<10)
		admin.Run("backup run --without-keys --new "+repository, "Backed up")
	}
	newest := func(folder string) (key string) {
		for o := range thief.ListObjectsIter(ctx, "vault", minio.ListObjectsOptions{Prefix: "all/store/" + folder, Recursive: true}) {
			check(t, o.Err)
			key = o.Key
		}
		return key
	}
	point, pack, points := newest("points/"), newest("packs/"), admin.Run("backup list --all "+repository)
	put := func(key string) {
		_, err := thief.PutObject(ctx, "vault", key, strings.NewReader("junk"), 4, minio.PutObjectOptions{DisableContentSha256: true})
		check(t, err)
	}
	removeVersions := func(key string, markers bool) {
		for o := range thief.ListObjectsIter(ctx, "vault", minio.ListObjectsOptions{Prefix: key, WithVersions: true}) {
			check(t, o.Err)
			if o.Key == key && (markers || !o.IsDeleteMarker) {
				check(t, thief.RemoveObject(ctx, "vault", key, minio.RemoveObjectOptions{VersionID: o.VersionID}))
			}
		}
	}
	for _, folder := range []string{path.Dir(point), "all/store/points", "all/store", "all", path.Dir(pack), "all/store/packs"} {
		put(folder)
		admin.Refuses("backup verify "+repository, "/vault/"+folder+" has the name of a folder")
		check(t, thief.RemoveObject(ctx, "vault", folder, minio.RemoveObjectOptions{}))
		removeVersions(folder, false)
		commands := []string{"verify " + repository}
		if !strings.Contains(folder, "packs") {
			commands = append(commands, "list "+repository, "restore "+repository+" "+dir+"/new")
		}
		for _, command := range commands {
			admin.Refuses("backup "+command, "/vault/"+folder+" has the name of a folder")
		}
		removeVersions(folder, true)
	}
	admin.Run("backup verify "+repository, "2 restore points can be restored")

	const future = "-9999-20991231T000000.000000Z"
	for _, number := range []string{"/000000", "/000001", "/000002"} {
		put(path.Dir(point) + number + future)
	}
	if got := admin.Run("backup list --all " + repository); got != points {
		t.Errorf("with junk, the points are\n%s\nand not\n%s", got, points)
	}
	// Only the first has the number of a true point. The others could be damaged ones.
	admin.Refuses("backup verify "+repository, "2 of 4 restore points are damaged")
	put(strings.Replace(point, "/000000-", "/000001-", 1)) // as if the newest point were damaged
	admin.Refuses("backup verify "+repository, "3 of 5 restore points are damaged")

	put(path.Dir(point)) // The backup goes on, and says what is wrong.
	admin.Refuses("backup run --without-keys "+repository, "has the name of a folder")
	if got := newest("points/"); got <= point {
		t.Errorf("no point was added: the newest is %v, want one after %v", got, point)
	}
	admin.Run("backup restore --incomplete "+repository+" "+dir+"/new", "2 versions")
}

// A store that lists all it has must not be mistrusted, or one locked object would spoil a backup for years.
func TestNamesOfFoldersAreHarmlessElsewhere(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir, address := t.TempDir(), strings.TrimPrefix(harness.StartServer(t, t.TempDir()).Endpoint, "http://")
	repository := "http://vault:vault-secret@" + address + "/vault/all/store"
	thief, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4("vault", "vault-secret", "")})
	check(t, err)
	check(t, thief.MakeBucket(t.Context(), "vault", minio.MakeBucketOptions{ObjectLocking: true}))
	put := func(key string) {
		_, err := thief.PutObject(t.Context(), "vault", key, strings.NewReader("junk"), 4, minio.PutObjectOptions{DisableContentSha256: true})
		check(t, err)
	}
	put("all")
	admin := harness.StartServer(t, dir+"/old").Admin(t, "-D", backupPassword)
	admin.Run("backup run --new "+repository, "Backed up")
	for _, name := range []string{"", "/points", "/points/1", "/packs/1"} {
		put("all/store" + name)
	}
	for range 50 { // the true key file is the oldest
		put("all/store/key")
		put("all/store/key.copy")
	}
	admin.Run("backup verify "+repository, "1 restore point can be restored")
	admin.Run("backup restore " + repository + " " + dir + "/new")
}

// startVault starts a store with the bucket "vault", which has object lock, and returns its address. It is the real
// MinIO if that is installed, and otherwise says that it is.
func startVault(t *testing.T) (address string) {
	if program, err := exec.LookPath("minio"); err != nil {
		store, err := url.Parse(harness.StartServer(t, t.TempDir()).Endpoint)
		check(t, err)
		proxy := httputil.NewSingleHostReverseProxy(store)
		proxy.ModifyResponse = func(r *http.Response) error { r.Header.Set("Server", "MinIO"); return nil }
		disguised := httptest.NewServer(proxy)
		t.Cleanup(disguised.Close)
		address = disguised.Listener.Addr().String()
	} else {
		ports := harness.Ports(t, 1)
		address = fmt.Sprint("127.0.0.1:", ports[0])
		p := harness.ProcessFor(t, program, "server", t.TempDir(), "--address", address)
		p.Env = []string{"MINIO_ROOT_USER=vault", "MINIO_ROOT_PASSWORD=vault-secret", "MINIO_BROWSER=off", "MINIO_UPDATE=off"}
		p.MustStart(t)
	}
	s3, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4("vault", "vault-secret", "")})
	check(t, err)
	harness.NewOperator(t).Await("the vault has its bucket", func() bool {
		return s3.MakeBucket(t.Context(), "vault", minio.MakeBucketOptions{ObjectLocking: true}) == nil
	})
	return address
}

// A server that was started after an interrupted restore has refused to run, but has left its admin key.
func TestInterruptedRestoreCanBeRepeated(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	admin := harness.StartServer(t, dir+"/old").Admin(t, "-D", backupPassword)
	admin.Run("backup run --new " + dir + "/usb")
	check(t, os.MkdirAll(dir+"/new/om/"+raftnode.BuildingDir, 0o700))
	check(t, os.WriteFile(dir+"/new/admin.key", nil, 0o600))
	admin.Run("backup restore " + dir + "/usb " + dir + "/new")
}

func TestWaitNoticesDeletedFiles(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	store := harness.StartServer(t, dir+"/old")
	admin := store.Admin(t, "-D", backupPassword)
	check(t, os.WriteFile(dir+"/file", make([]byte, 1<<20), 0o600))
	admin.Run("sh bucket create /s3v/docs")
	admin.Run("sh key put /s3v/docs/key " + dir + "/file")
	admin.Run("backup run --new " + dir + "/usb")
	admin.Run("backup restore " + dir + "/usb " + dir + "/new")
	store = harness.StartServer(t, dir+"/new", "-D", backupPassword, "-D", "mini.backup.from="+dir+"/usb")
	admin = store.Admin(t)
	admin.Run("backup wait")
	logs, _ := filepath.Glob(dir + "/new/datanode-1/containers/*.log")
	if len(logs) != 1 {
		t.Fatalf("the containers are %v", logs)
	}
	check(t, os.Remove(logs[0]))
	admin.Run("backup wait") // the datanode copies the file, which it still has open
	_, err := os.Stat(logs[0])
	check(t, err)
}

// TestRehearsal resumes a restored store although its original still runs.
func TestRehearsal(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	usb := dir + "/usb"
	original := harness.StartServer(t, dir+"/old").Admin(t, "-D", backupPassword)
	original.Run("backup run --new " + usb)
	first := strings.Fields(original.Run("backup list " + usb))[3]
	original.Run("backup run " + usb)
	original.Refuses("backup restore "+usb+" "+dir+"/new --point 1-none", "no such restore point")
	original.Run("backup restore " + usb + " " + dir + "/new --point " + first)
	restored := harness.StartServer(t, dir+"/new", "-D", backupPassword, "-D", "mini.backup.to="+usb).Admin(t)
	restored.Refuses("backup resume", "cannot show whether the original still writes")
	original.Run("backup run " + usb)
	restored.Refuses("backup resume", "has added restore points since the restore")
	restored.Run("backup resume --force")
}

// The store is restored from a copy of the backup, and is going to write to the repository that its original still uses.
func TestResumeLooksAtBothRepositories(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	live, copied := dir+"/live", dir+"/copy"
	original := harness.StartServer(t, dir+"/old").Admin(t, "-D", backupPassword)
	original.Run("backup run --new " + live)
	check(t, os.CopyFS(copied, os.DirFS(live)))
	original.Run("backup run " + live)
	original.Run("backup restore " + copied + " " + dir + "/new")
	for to, objection := range map[string]string{live: "has added restore points", dir + "/empty": "cannot show whether"} {
		store := harness.StartServer(t, dir+"/new", "-D", backupPassword, "-D", "mini.backup.from="+copied, "-D",
			"mini.backup.to="+to)
		store.Admin(t).Refuses("backup resume", objection)
		check(t, store.Stop())
	}
}

// TestOneBucketIsBroughtBack restores a deleted bucket into the running store, in secure mode.
func TestOneBucketIsBroughtBack(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	keyFile := newKeyFile(t)
	store := harness.StartServer(t, dir+"/store", "-D", "ozone.security.enabled=true", "-D", keyFile)
	admin := store.Admin(t, "-D", backupPassword, "-D", "ozone.admin.key.file="+dir+"/store/admin.key", "-D", keyFile)
	p := newPhotos(admin, store.Endpoint)
	p.add(store.Endpoint, 100<<10, 300<<10, 5)
	// This policy denies everything to the trial's administrator, as a policy that demands TLS does.
	check(t, p.client(store.Endpoint).SetBucketPolicy(t.Context(), "photos", `{"Version":"2012-10-17","Statement":[
		{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::photos/*",
		"Condition":{"StringNotEquals":{"aws:username":"alice"}}}]}`))
	admin.Run("sh bucket update /s3v/photos --undo-window 30d")
	admin.Run("backup run --new " + dir + "/usb")
	command := "-D " + backupPassword + " backup restore " + dir + "/usb --endpoint " + store.Endpoint + " --bucket "
	admin.Refuses(command+"unknown", "in the restore point of")
	restore := func() ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), filepath.Join(harness.Programs(t), "ozone"),
			strings.Fields(command+"photos")...)
		cmd.Env = append(os.Environ(), "AWS_ACCESS_KEY_ID=alice", "AWS_SECRET_ACCESS_KEY="+p.secret)
		return cmd.CombinedOutput()
	}
	if out, err := restore(); err == nil {
		t.Fatalf("while the bucket exists: got no error, want one\n%s", out)
	} else if !bytes.Contains(out, []byte("bucket photos exists")) {
		t.Fatalf("while the bucket exists: output: got %q, want it to contain %q", out, "bucket photos exists")
	}
	admin.Run("sh bucket delete -r -y /s3v/photos")
	if out, err := restore(); err != nil {
		t.Fatalf("restore: got error %v, want none\n%s", err, out)
	} else if !bytes.Contains(out, []byte("the undo window")) {
		t.Fatalf("restore: output: got %q, want it to contain %q", out, "the undo window")
	}
	policy, err := p.client(store.Endpoint).GetBucketPolicy(t.Context(), "photos")
	if !strings.Contains(policy, "Deny") {
		t.Errorf("the policy is %q: %v", policy, err)
	}
	p.check(store.Endpoint)
}

func TestStaticKMSWorksAfterARestore(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	keyFile := newKeyFile(t)
	admin := harness.StartServer(t, dir+"/old", "-D", keyFile).Admin(t, "-D", backupPassword,
		"-D", keyFile, "-D", "mini.s3g.kms.static=true")
	admin.Run("backup run --new " + dir + "/usb")
	admin.Run("backup restore " + dir + "/usb " + dir + "/new")
	s3, err := minio.New(strings.TrimPrefix(harness.StartServer(t, dir+"/new").Endpoint, "http://"),
		&minio.Options{Creds: credentials.NewStaticV4("any", "any", "")})
	check(t, err)
	check(t, s3.MakeBucket(t.Context(), "docs", minio.MakeBucketOptions{}))
	kms, err := encrypt.NewSSEKMS("", nil)
	check(t, err)
	_, err = s3.PutObject(t.Context(), "docs", "key", strings.NewReader("x"), 1, minio.PutObjectOptions{ServerSideEncryption: kms})
	check(t, err)
}

func TestRestoreNeedsTheKeysOfItsObjects(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	const id = "needed-key"
	key := func(letter string) string { return "ozone.s3g.sse.keys=" + id + ":" + strings.Repeat(letter, 43) + "=" }
	right, namesake := key("A"), key("E")
	store := harness.StartServer(t, dir+"/old", "-D", right)
	s3, err := minio.New(strings.TrimPrefix(store.Endpoint, "http://"),
		&minio.Options{Creds: credentials.NewStaticV4("any", "any", "")})
	check(t, err)
	check(t, s3.MakeBucket(t.Context(), "docs", minio.MakeBucketOptions{}))
	_, err = s3.PutObject(t.Context(), "docs", "key", strings.NewReader("x"), 1,
		minio.PutObjectOptions{ServerSideEncryption: encrypt.NewSSE()})
	check(t, err)
	admin := store.Admin(t, "-D", backupPassword)
	admin.Run("backup run --without-keys --new " + dir + "/usb")

	admin.Refuses("backup verify "+dir+"/usb", id)
	admin.Refuses("backup verify "+dir+"/usb -D "+namesake, id)
	admin.Run("backup verify "+dir+"/usb -D "+right, "can be restored")
	restore := "backup restore " + dir + "/usb " + dir
	admin.Refuses(restore+"/none", id)
	admin.Refuses(restore+"/wrong -D "+namesake, id)
	admin.Run(restore + "/right -D " + right)
	admin.Run(restore+"/new --incomplete -D "+namesake, id)
	store = harness.StartServer(t, dir+"/new", "-D", backupPassword, "-D", "mini.backup.from="+dir+"/usb", "-D",
		namesake)
	store.Admin(t).Refuses("backup wait", id)
}

func TestRemovedKeyIsMissedWhileObjectsNeedIt(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	key := func(id string) string { return "ozone.s3g.sse.keys=" + id + ":" + strings.Repeat("A", 43) + "=" }
	connect := func(endpoint string) *minio.Client {
		s3, err := minio.New(strings.TrimPrefix(endpoint, "http://"),
			&minio.Options{Creds: credentials.NewStaticV4("any", "any", "")})
		check(t, err)
		return s3
	}
	store := harness.StartServer(t, dir+"/old", "-D", key("old-key"))
	s3 := connect(store.Endpoint)
	check(t, s3.MakeBucket(t.Context(), "docs", minio.MakeBucketOptions{}))
	_, err := s3.PutObject(t.Context(), "docs", "key", strings.NewReader("x"), 1,
		minio.PutObjectOptions{ServerSideEncryption: encrypt.NewSSE()})
	check(t, err)
	check(t, store.Stop())

	store = harness.StartServer(t, dir+"/old", "-D", key("new-key"))
	admin := store.Admin(t, "-D", backupPassword)
	admin.Refuses("admin check", "")
	admin.Refuses("backup run --new "+dir+"/usb -D "+key("new-key"), "old-key")
	admin.Run("backup restore --incomplete "+dir+"/usb "+dir+"/new", "old-key")

	store = harness.StartServer(t, dir+"/new", "-D", backupPassword, "-D", "mini.backup.from="+dir+"/usb")
	admin = store.Admin(t, "-D", backupPassword)
	admin.Refuses("backup wait", "old-key")
	s3 = connect(store.Endpoint)
	check(t, s3.RemoveObject(t.Context(), "docs", "key", minio.RemoveObjectOptions{}))
	admin.Run("sh bucket purge-history /s3v/docs --yes")
	check(t, s3.RemoveBucket(t.Context(), "docs"))
	admin.Run("backup wait")
	admin.Run("backup restore " + dir + "/usb --bucket docs -e " + store.Endpoint + " -D " + key("old-key"))
}

// The wrong key was in use only for a while, so neither the oldest nor the newest object needs it.
func TestCheckFindsObjectsOfAnotherKeyWithTheSameID(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	for i, letter := range []string{"A", "E", "A"} {
		store := harness.StartServer(t, dir, "-D", "ozone.s3g.sse.keys=k1:"+strings.Repeat(letter, 43)+"=")
		s3, err := minio.New(strings.TrimPrefix(store.Endpoint, "http://"),
			&minio.Options{Creds: credentials.NewStaticV4("any", "any", "")})
		check(t, err)
		bucket := fmt.Sprint("docs", i)
		check(t, s3.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}))
		_, err = s3.PutObject(t.Context(), bucket, "key", strings.NewReader("x"), 1,
			minio.PutObjectOptions{ServerSideEncryption: encrypt.NewSSE()})
		check(t, err)
		admin := store.Admin(t)
		if i == 0 {
			admin.Run("admin check")
		} else {
			out, err := admin.Try("admin check")
			if err == nil {
				t.Errorf("the check has passed, want a failure:\n%s", out)
			}
			if n := strings.Count(out, "docs"); n != 1 {
				t.Errorf("the check names %d objects, want 1:\n%s", n, out)
			}
			if want := fmt.Sprint("docs", i-1); !strings.Contains(out, want) {
				t.Errorf("want %s from the previous start in:\n%s", want, out)
			}
		}
		check(t, store.Stop())
	}
}

func TestBucketIsRestoredWithTheRightOfTwoKeysWithTheSameID(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	key := func(letter string) string { return "ozone.s3g.sse.keys=k1:" + strings.Repeat(letter, 43) + "=" }
	right, wrong := key("A"), key("E")
	store := harness.StartServer(t, dir+"/old", "-D", right)
	s3, err := minio.New(strings.TrimPrefix(store.Endpoint, "http://"),
		&minio.Options{Creds: credentials.NewStaticV4("any", "any", "")})
	check(t, err)
	check(t, s3.MakeBucket(t.Context(), "docs", minio.MakeBucketOptions{}))
	_, err = s3.PutObject(t.Context(), "docs", "key", strings.NewReader("x"), 1,
		minio.PutObjectOptions{ServerSideEncryption: encrypt.NewSSE()})
	check(t, err)
	store.Admin(t, "-D", backupPassword).Run("backup run --new " + dir + "/right -D " + right)
	check(t, store.Stop())
	store = harness.StartServer(t, dir+"/old", "-D", wrong)
	admin := store.Admin(t, "-D", backupPassword)
	admin.Refuses("backup run --new "+dir+"/wrong -D "+wrong, "k1")

	for repository, configured := range map[string]string{"/right": wrong, "/wrong": right} {
		target := harness.StartServer(t, t.TempDir(), "-D", key("Q"))
		admin.Run("backup restore "+dir+repository+" --bucket docs -e "+target.Endpoint+" -D "+configured,
			"1 were copied")
	}
}

func vaultSettings(vault sse.VaultConfig) []string {
	return []string{"-D", "mini.s3g.kms.vault.address=" + vault.Address,
		"-D", "mini.s3g.kms.vault.token.file=" + vault.TokenFile, "-D", "mini.s3g.kms.vault.mount=" + vault.Mount,
		"-D", "mini.s3g.kms.vault.key.prefix=" + vault.Prefix}
}

func TestRestoredStoreNeedsVaultIfItsObjectsDo(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir, vault := t.TempDir(), ssetest.Vault(t, false, "remote")
	withVault := vaultSettings(vault)
	store := harness.StartServer(t, dir+"/old", withVault...)
	s3, err := minio.New(strings.TrimPrefix(store.Endpoint, "http://"),
		&minio.Options{Creds: credentials.NewStaticV4("any", "any", "")})
	check(t, err)
	check(t, s3.MakeBucket(t.Context(), "docs", minio.MakeBucketOptions{}))
	kms, err := encrypt.NewSSEKMS("remote", nil)
	check(t, err)
	_, err = s3.PutObject(t.Context(), "docs", "key", strings.NewReader("x"), 1,
		minio.PutObjectOptions{ServerSideEncryption: kms})
	check(t, err)
	admin := store.Admin(t, "-D", backupPassword)
	admin.Run("admin check")
	admin.Run("backup run --without-keys --new " + dir + "/usb")
	admin.Run("backup restore " + dir + "/usb " + dir + "/new")

	from := []string{"-D", backupPassword, "-D", "mini.backup.from=" + dir + "/usb"}
	for why, settings := range map[string][]string{
		"does not use Vault":       nil,
		"Vault answers 503":        vaultSettings(ssetest.Vault(t, true, "remote")),
		"another key has its name": vaultSettings(ssetest.Vault(t, false, "remote")),
	} {
		store = harness.StartServer(t, dir+"/new", append(from, settings...)...)
		store.Admin(t).Refuses("backup wait", why)
		check(t, store.Stop())
	}
	store = harness.StartServer(t, dir+"/new", append(from, withVault...)...)
	admin = store.Admin(t)
	admin.Run("backup wait")
	if out, err := admin.Try("admin status"); err != nil {
		t.Errorf("admin status: got error %v, want none\n%v", err, out)
	} else if strings.Contains(out, "Check      passed") {
		t.Errorf("only the original has passed a check: got %q, want no check that has passed", out)
	}
}
