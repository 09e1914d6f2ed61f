package guides

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// everydayEffects has commands that check the effect of each recipe. The file "said" has the output of the recipe.
var everydayEffects = map[string]string{
	"Let someone read one bucket": `ozone mc alias set alice http://127.0.0.1:9000 alice alice-password
		ozone mc mb store/other
		ozone mc ls alice/photos && ozone mc cat alice/photos/hello.txt || exit 1
		if ozone mc ls alice/other || ozone mc rm alice/photos/hello.txt; then exit 1; fi`,
	"Share a folder with a colleague": `ozone mc alias set bob http://127.0.0.1:9000 bob bob-password
		ozone mc ls bob/photos/docs/ && ozone mc cp hello.txt bob/photos/docs/ && grep -q bob said || exit 1
		mkdir bobs; echo mine > bobs/file; ozone mc mirror bobs bob/photos/docs/; ozone mc rm bob/photos/docs/file
		if ozone mc ls bob/photos || ozone mc cat bob/photos/hello.txt; then exit 1; fi`,
	"Share a link":          `curl -sf "$(sed -n 's/^Share: //p' said)" | cmp - hello.txt`,
	"Make a folder public":  `curl -s http://127.0.0.1:9000/photos/hello.txt | grep -q AccessDenied`,
	"Make it private again": `curl -s 'http://127.0.0.1:9000/photos?prefix=docs/' | grep -q AccessDenied`,
	"Let a web page upload (CORS)": `preflight() {
			curl -sf -X OPTIONS -H "Origin: $1" -H 'Access-Control-Request-Method: PUT' \
				-H 'Access-Control-Request-Headers: content-type' http://127.0.0.1:9000/photos/a
		}
		preflight https://www.example.com
		if preflight https://other.example.com; then exit 1; fi`,
	"See what uses the space":          `grep -q '^13B' said; grep -q 'room for' said; grep -q 'no continuous backup' said`,
	"Limit the size of a bucket":       `ozone sh bucket info photos | grep -q 10737418240`,
	"Delete old objects automatically": `grep -q 'prefix="tmp/" expire-days=30' said`,
	"Get a deleted file back":          `ozone sh key cat s3://photos/hello.txt | cmp - hello.txt`,
	"Collect metrics": `curl -sf -H "Authorization: Bearer $(sed -n 's/.*bearer_token: //p' said)" \
		"http://127.0.0.1:9000$(sed -n 's/.*metrics_path: //p' said)" | grep -q ^ozone_`,
	"Call a webhook for each upload": `ozone mc cp hello.txt store/photos/announced
		until grep -qs announced "$EVENT"; do sleep 0.1; done`,
	"Move to a bigger disk": `mv ~/ozone-data.old ~/old; ozone fs -cat s3://photos/hello.txt | cmp - hello.txt
		ozone mc cp hello.txt store/photos/moved
		if grep missing said; then exit 1; fi`,
	"Back up":       `grep -q 'can be restored' said`,
	"Restore":       `ozone mc cat alice/photos/moved | cmp - hello.txt`,
	"Turn on HTTPS": `curl -sf --cacert ~/.minio/certs/public.crt https://127.0.0.1:9000/minio/health/live`,
}

func TestEverydayTasks(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	testenv.Need(t, "curl", "openssl")
	event := filepath.Join(t.TempDir(), "event")
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_ = os.WriteFile(event, body, 0o600) // the script waits for it
	}))
	defer webhook.Close()
	page, err := os.ReadFile("../../docs/guides/everyday.md")
	check(t, err)
	sections := strings.Split(string(page), "\n## ")
	r := newTutorialReader(t)
	r.do("mkdir /mnt/big /mnt/usb; EVENT=PATH_OF_EVENT")
	r.followText(sections[0])
	for _, section := range sections[1:] {
		title, _, _ := strings.Cut(section, "\n")
		if everydayEffects[title] == "" {
			t.Fatalf("nothing checks the effect of %q", title)
		}
		r.do("{")
		r.followText(section)
		r.do("} > said; cat said\n" + everydayEffects[title])
	}
	r.run("ozone server", "in_background ozone ozone server", "# Stop the server with Ctrl-C.", "stop_service ozone",
		"# Start the server as before.", "in_background ozone ozone server ~/restored --address $S3_ADDRESS",
		"http://localhost:8080", webhook.URL, "PATH_OF_EVENT", event)
}
