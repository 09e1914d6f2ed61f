package console

import (
	"context"
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// markupName would become an element if a page took it for HTML.
const markupName = "<img src=x onerror=alert(1)>"

// execute runs JavaScript statements in the page.
func (b *tab) execute(statements string) {
	b.t.Helper()
	see(b.t, b.ctx, chromedp.Evaluate[chromedp.Void]("{"+statements+"}; undefined"))
}

// comeBack tells the page that the user has returned to it, until it shows a text.
func (b *tab) comeBack(text string) {
	b.t.Helper()
	b.waits("document.dispatchEvent(new Event('visibilitychange')) && document.body.innerText.includes(%s)", text)
}

func TestFirstPage(t *testing.T) {
	testenv.Long(t)
	c := ozonetest.Start(t)
	s3 := s3raw.New(c.Endpoint())
	b := newTab(t, startBrowser(t))
	b.open(c.Endpoint())
	b.sees("The store is healthy")
	b.sees("Make your first upload")
	b.shot("first-empty")
	b.execute("navigator.clipboard.writeText = async text => { window.copied = text; }")
	b.click("Copy the command")
	b.waits("window.copied?.includes(%s)", "\naws --endpoint-url "+c.Endpoint()+" s3 mb s3://my-bucket\n")

	b.click("Shrink to a badge")
	b.open(c.Endpoint())
	b.sees("No buckets yet")
	b.misses("Anyone who can reach")
	b.click("Open mode")
	b.sees("Anyone who can reach")
	b.click("Shrink to a badge")

	for i := range 600 {
		s3.MustPut(t, fmt.Sprintf("/test-%03d", i), nil)
	}
	b.comeBack("Show 490 more")
	for i := range 150 {
		bucket := fmt.Sprintf("/test-%03d", i)
		s3.MustPut(t, bucket+"/a", []byte("a"))
		check(t, s3.Do(t.Context(), "DELETE", bucket+"/a", nil).Expect(204))
		check(t, s3.Do(t.Context(), "DELETE", bucket, nil).Expect(204))
	}
	b.comeBack("Deleted buckets (150)")
	b.follows("document.body.scrollHeight < 1200")
	b.shot("first-many")

	// The filter finds folded rows, and an update leaves it and the open fold alone.
	b.fill("Filter by name", "599")
	b.sees("test-599")
	b.click("Deleted buckets (150)")
	s3.MustPut(t, "/uploads-599", nil)
	b.comeBack("uploads-599")
	b.sees("test-000")
	b.misses("test-150")
}

func TestAdviceOnFirstPage(t *testing.T) {
	testenv.Long(t)
	c := ozonetest.Start(t, ozonetest.Set("mini.s3g.console.command.prefix", "docker-compose exec om"))
	b := newTab(t, startBrowser(t))
	b.open(c.Endpoint())
	b.click("Access")
	b.sees("docker-compose up -d")
	b.shot("access-compose")

	b.execute(`const json = Response.prototype.json;
		Response.prototype.json = async function () {
			const answer = await json.call(this);
			if (answer.Status) answer.Status.Problems = [{
				Kind: 'full', Error: true, Title: 'The store is full', Meaning: 'Uploads fail.',
				Items: Array(20).fill(` + quote(markupName) + `),
				Action: 'If no undo needs them, "ozone sh bucket purge-history --all" erases them. ' +
					'Run "docker-compose up -d". Look at "ozone x; reboot" and "ozone smuggled". ' +
					'Stop the server and run: ozone admin disk recover',
				Commands: ['ozone sh bucket purge-history --all', 'docker-compose up -d', 'ozone admin disk recover'],
			}];
			return answer;
		}`)
	b.click("Buckets")
	b.sees("The store is full\nWhat to do")
	b.waits("Array.from(document.querySelectorAll('.finding pre'), e => e.innerText).join() === %s",
		"docker-compose exec om ozone sh bucket purge-history --all,docker-compose up -d,ozone admin disk recover")
	b.misses(markupName)
	b.shot("first-problem")
	b.click("What is affected")
	b.sees(markupName)
	b.execute(`addEventListener('click', event => {
		window.opened = !event.defaultPrevented && event.target.href;
		event.preventDefault(); // another tab would stop this one
	}, { once: true })`)
	b.click("About this problem")
	b.waits("window.opened === %s", c.Endpoint()+"/_console/problems#full")

	b.execute("window.fetch = () => new Promise(() => {})")
	b.click("Overview")
	b.sees("Waiting for the store")
}

// consoleCommands follows commands from the server that reports a problem to the page.
func consoleCommands(t *testing.T, ctx context.Context) {
	c := ozonetest.Start(t, ozonetest.Set("mini.s3g.console.command.prefix", "docker-compose exec om"))
	const hostile = `/mnt/a; reboot "ozone smuggled"`
	check(t, standalone.ClientOf(c).ReportProblems(t.Context(), "test", []problems.Found{
		{Kind: problems.ReadOnly, Arguments: []string{hostile}},
		{Kind: problems.MassChange, Items: []string{"photos"}},
		{Kind: problems.HTTPSLost},
	}))
	b := newTab(t, ctx)
	b.open(c.Endpoint() + "/_console/?page=overview")
	b.sees("ozone admin disk recover " + hostile)
	b.waits("Array.from(document.querySelectorAll('.finding pre'), e => e.innerText).join() === %s",
		"docker-compose exec om ozone undo BUCKET,docker-compose exec om ozone admin forget-https")
	b.shot("overview-commands")
}
