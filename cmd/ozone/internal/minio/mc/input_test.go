package mc

import (
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// saved returns a text as Unix, Notepad and PowerShell save it.
func saved(text string) []string {
	windows := "\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n")
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(windows))) // cannot fail
	return []string{text, windows, string(wide)}
}

// newAdministrator returns a client whose alias my is a new store in secure mode, with the bucket photos.
func newAdministrator(t *testing.T) (c client, endpoint string) {
	endpoint = ozonetest.Start(t, rootOptions()...).Endpoint()
	c = newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(endpoint, "://", "://minioadmin:secret-password@", 1) + "/\r"
	c.must("mb my/photos")
	return c, endpoint
}

func TestDocuments(t *testing.T) {
	c, _ := newAdministrator(t)
	c.must("admin user add my app app-password")
	c.must("admin accesskey create my app --access-key app-key")
	const statement = `"Effect":"Deny","Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/é"`
	const policy = `{"Version":"2012-10-17",` + "\n" + `"Statement":[{` + statement + "}]}\n"
	const cors = "<CORSConfiguration><CORSRule>\n<ID>é</ID><AllowedOrigin>*</AllowedOrigin>" +
		"<AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>\n"
	dir := t.TempDir()
	huge := c.write(dir, "huge", "")
	if err := os.Truncate(huge, 400<<20); err != nil {
		t.Fatal(err)
	}
	for _, d := range []struct{ set, get, text, limit string }{
		{"anonymous set-json FILE my/photos", "anonymous get-json my/photos",
			strings.Replace(policy, `"Effect"`, `"Principal":"*","Effect"`, 1), "2.0 MiB"},
		{"admin policy create my p FILE", "admin policy info my p", policy, "256 KiB"},
		{"admin accesskey edit my app-key --policy FILE", "admin accesskey info my app-key", policy, "256 KiB"},
		{"cors set my/photos FILE", "cors get my/photos", cors, "64 KiB"},
	} {
		with := func(content string) string { return strings.Replace(d.set, "FILE", c.write(dir, "f", content), 1) }
		for _, content := range saved(d.text) {
			c.must(with(content))
			c.contains(d.get, "é")
		}
		for _, content := range append(saved("\n"), "") {
			c.fails(with(content), "is empty")
		}
		c.fails(with("text"), filepath.Join(dir, "f"))
		c.fails(strings.Replace(d.set, "FILE", huge, 1), "limit of "+d.limit)
		c.contains(d.get, "é")
	}
	c.fails("admin cluster iam import my "+huge, "limit of 16 MiB")
	c.fails("admin accesskey create my app --policy "+c.write(dir, "f", "{}"), "no Statement")
	c.must("admin accesskey create my app --policy " + c.write(dir, "f", policy))

	const rules = `{"Rules":[{"ID":"é","Status":"Enabled","Expiration":{"Days":3}}]}` + "\n"
	for _, content := range saved(rules) {
		c.words(content, "", "ilm", "import", "my/photos")
	}
	for content, want := range map[string]string{
		"": `no "Rules"`, rules + rules: "goes on", "text": "in JSON", strings.Repeat(" ", 3<<20): "limit of 2.0 MiB",
	} {
		c.words(content, want, "ilm", "import", "my/photos")
	}
	c.must("ilm rule add --expire-days 030 my/photos")
	c.contains("ilm rule ls my/photos", "é", "expire-days=30")

	c.must("admin group add my Smith,John app")
	c.must("admin policy attach my readonly --group Smith,John")
	c.contains("admin policy entities my --group Smith,John", "Group: Smith,John")
	c.contains("share upload my/photos/@scope/a", " --form-string 'key=@scope/a' ")
}

func TestAcceptedSecretWorksEverywhere(t *testing.T) {
	c, endpoint := newAdministrator(t)
	const secret = "a/b@c:d%2F é"
	signIn := func(user string) {
		t.Helper()
		c.vars["MC_HOST_env"] = strings.Replace(endpoint, "://", "://"+user+":"+secret+"@", 1)
		c.must("ls env/photos")
	}
	c.must("admin user add my app first-password")
	c.must("admin policy attach my readwrite --user app")
	for _, content := range saved("app\n" + secret + " \n") {
		c.words(content, "", "admin", "user", "add", "my")
		signIn("app")
		c.words(content, "", "alias", "set", "piped", endpoint)
	}
	const pasted = "\uFEFF" + secret + "\r"
	c.words("", "", "admin", "user", "add", "my", "app", pasted)
	signIn("app")
	c.words("", "", "alias", "set", "typed", endpoint, "app ", pasted)
	c.words("", "", "admin", "accesskey", "create", "my", "app", "--access-key", "app-key", "--secret-key", pasted)
	signIn("app-key")
	c.words("", "", "admin", "accesskey", "edit", "my", "app-key", "--secret-key", pasted)
	signIn("app-key")
	c.words("", "more than one line", "admin", "user", "add", "my", "app", "first-line\nsecond-line")
	c.fails("admin user add my app", "the secret key in line 1")
	c.fails("alias set empty "+endpoint, "the access key in line 1")
	c.words("", "", "alias", "set", "anonymous", endpoint, "", "")
}

func TestAliasKeepsASpaceThatTheStoreDemands(t *testing.T) {
	attempts := 0
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		code := "NoSuchBucket"
		if attempts++; attempts == 1 {
			code = "SignatureDoesNotMatch"
		}
		http.Error(w, "<Error><Code>"+code+"</Code></Error>", http.StatusForbidden)
	}))
	defer store.Close()
	c := newClient(t)
	c.words("", "", "alias", "set", "my", store.URL, "user", "password ", "--path", "Yes")
	c.contains("alias list my --json", `"secretKey":"password "`, `"path":"on"`)
}

func TestConfigurationIsUnderstoodOrRefused(t *testing.T) {
	endpoint := ozonetest.Start(t).Endpoint()
	c := newClient(t)
	t.Chdir(t.TempDir())
	dir := filepath.Join(c.vars["HOME"], ".mc")
	stores := `{"my":{"url":"` + endpoint + `","accessKey":"user","secretKey":"password","path":"auto"}}`
	for _, content := range saved(`{"version":"10",` + "\n" + `"aliases":` + stores + "}") {
		c.write(dir, "config.json", content)
		c.must("ls my")
	}
	c.write(dir, "config.json", `{"aliases":`+strings.Replace(stores, "auto", "dns", 1)+"}")
	c.fails("ls my", "none of on, off and auto")
	c.write(dir, "config.json", `{"version":"10","aliases":null}`)
	set := "alias set other " + endpoint + " user password"
	c.must(set)
	c.fails(set+" --path of", "none of on, off and auto")
	c.fails("alias set other "+endpoint+"/photos user password", "must not have a path")
	c.fails(strings.Replace(set, "://", "://user:password@", 1), "after the URL")

	old := `{"version":"9","hosts":` + stores + "}"
	path := c.write(dir, "config.json", old)
	c.write(".", "my/photos/a", "")
	c.fails("cp "+path+" my/photos/", `version "9"`)
	c.fails(set, `version "9"`)
	if got, err := os.ReadFile(path); string(got) != old {
		t.Errorf("config.json: got %q and error %v, want %q", got, err, old)
	}
}

func TestSessionTokenInAVariable(t *testing.T) {
	token := strings.Repeat("t", 200)
	want := alias{URL: "https://h:9000", AccessKey: "user", SecretKey: "password", SessionToken: token}
	if got, err := aliasOf("https://user:password:" + token + "@h:9000"); err != nil || got != want {
		t.Errorf("got %+v and error %v, want %+v", got, err, want)
	}
}

func TestAttributes(t *testing.T) {
	for text, want := range map[string]string{
		`Content-Type="text/html;charset=utf-8"`: "text/html;charset=utf-8", "'content-type'=a=b; Color=red;": "a=b",
		`Content-Type='a; b="c"'`: `a; b="c"`, `Content-Type=a"'"b`: "a'b",
	} {
		if got, err := (&putOptions{attributes: text}).parse(); err != nil || got.ContentType != want {
			t.Errorf("%s: got %q and error %v, want %q", text, got.ContentType, err, want)
		}
	}
	for text, want := range map[string]string{
		"Name=O'Brien": "not closed", "Cache-Control=public;immutable": "in quotes", "=a": "name is missing",
	} {
		if _, err := parseAttributes(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want %q", text, err, want)
		}
	}
}

// Any value can be written with quotes, and ends no other attribute.
func FuzzParseAttributes(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 100 {
		var value []byte
		for range random.IntN(8) {
			value = append(value, "a;='\" \\\xe9"[random.IntN(8)])
		}
		f.Add(string(value))
	}
	f.Fuzz(func(t *testing.T, value string) {
		_, _ = parseAttributes(value) // must not panic
		want := map[string]string{"A": value, "B": value}
		text := `a="` + strings.ReplaceAll(value, `"`, `"'"'"`) + `"; b='` + strings.ReplaceAll(value, "'", `'"'"'`) + "'"
		if got, err := parseAttributes(text); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: got %q and error %v, want %q", text, got, err, want)
		}
	})
}
