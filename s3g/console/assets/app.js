// The frame of the console: sign-in, navigation and the header. The query of the URL determines
// what the page shows: page (one of pages), or bucket, view, prefix, search, sort, deleted, at and object.

import { close, h, icon, problem } from './dom.js';
import { accessPage, ownKeysPage } from './iam_pages.js';
import { historyPage } from './history.js';
import { homePage } from './home.js';
import { objectDialog } from './object.js';
import { objectsPage } from './objects.js';
import { shrinkableBanner } from './open_mode.js';
import { overviewPage } from './overview.js';
import { requestsPage } from './requests.js';
import { rightsOn } from './rights.js';
import { S3 } from './s3.js';
import { settingsPage } from './settings.js';
import { renew } from './oidc.js';
import { completeSignIn, load, removeWorkers, signInPage, signOut } from './signin.js';
import { acceptDrops, Uploads } from './upload.js';

const { region, secure } = document.body.dataset;

const patience = 3000; // milliseconds, after which a page says that it waits

/** Pages without a bucket. */
const pages = {
  buckets: homePage, requests: requestsPage, overview: overviewPage, access: accessPage, keys: ownKeysPage,
};

const titles = { buckets: 'Buckets', requests: 'Requests', overview: 'Overview', access: 'Access' };

export class App {
  constructor() {
    this.secure = secure === 'true';
    this.main = document.getElementById('main');
    this.s3 = new S3(region, this.secure, this.secure ? load() : null);
    this.rights = [];
    this.recentRequests = null; // of the page Requests
    this.uploads = new Uploads(this);
    acceptDrops(this);
    if (!this.secure) shrinkableBanner();
    this.abort = new AbortController();
    addEventListener('popstate', () => this.#visit());
    document.addEventListener('click', event => this.#follow(event));
  }

  /** Whether the person has not signed in, and so sees only what is public. */
  get visitor() { return this.secure && !this.s3.user; }

  /** Reports whether the user may be able to perform all of the actions on this page. rights.js lists them. */
  may(...actions) { return actions.every(action => this.rights.includes(action)); }

  /** Returns the URL of a page. Empty parameters are left out. */
  url(parameters) {
    const query = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value));
    return '/_console/' + (query.size ? '?' + query : '');
  }

  /** Opens a page; with replace, the Back button skips the current one. */
  go(parameters, replace = false) {
    history[replace ? 'replaceState' : 'pushState'](null, '', this.url(parameters));
    return this.show();
  }

  /** Opens links to the console without loading the page again. */
  #follow(event) {
    const link = event.target.closest('a[href^="/_console/"]:not([target])');
    if (!link || event.button || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    history.replaceState({ scrollY }, ''); // for the Back button
    history.pushState(null, '', link.href);
    close();
    this.#visit();
  }

  /** Shows the page of the new URL. An object opens above the list of its folder, which remains as it is. */
  async #visit() {
    if (await this.#leaves()) return;
    const page = parameters();
    if (!this.folder || this.url({ ...page, object: '' }) !== this.url(this.folder.page)) return this.show();
    closeDialogs();
    if (page.object) objectDialog(this, page);
  }

  /** Shows the first page. If the browser comes from an identity provider, completes the sign-in first. */
  async start() {
    if (this.secure) await removeWorkers();
    if (!this.secure || !await completeSignIn(this)) await this.show();
  }

  /** Reports whether the browser goes to the identity provider, because the session ends. */
  async #leaves() { return !!this.s3.user?.expires && renew(this); }

  /** Shows the page of the current URL. */
  async show() {
    if (await this.#leaves()) return;
    this.abort.abort();
    this.abort = new AbortController();
    const { signal } = this.abort;
    this.folder = null;
    this.main.ariaBusy = 'true';
    closeDialogs();
    const page = parameters();
    const isFolder = page.bucket && page.prefix && !page.view;
    if (isFolder && !page.prefix.endsWith('/')) { // typed by hand; it would also match other folders
      page.prefix += '/';
      history.replaceState(null, '', this.url(page));
    }
    const slow = setTimeout(() => {
      if (signal.aborted) return;
      this.#header();
      this.main.replaceChildren(h('div', { class: 'card empty' }, icon('clock'), h('h2', {}, 'Waiting for the store…'),
        h('p', {}, 'If this takes long, check that its metadata server, om, is running.')));
    }, patience);
    try {
      const rights = await rightsOn(this, page, signal);
      if (signal.aborted) return;
      this.rights = rights;
      const content = await this.#page()(this, page, signal);
      if (!signal.aborted) this.display(content, page.bucket);
    } catch (error) {
      if (signal.aborted) return;
      if (this.secure && !this.s3.user && error.code === 'AccessDenied') this.display(signInPage(this));
      else this.display([h('h1', {}, page.bucket ?? titles[page.page] ?? 'Mini Ozone'), this.explain(error, page.bucket)], page.bucket);
    } finally {
      clearTimeout(slow);
    }
  }

  /** Shows the changed objects of the page. The rest of the page, the focus and the scroll position remain. */
  async refresh() {
    closeDialogs();
    await (this.folder?.list.refresh() ?? this.show());
  }

  #page() {
    const page = new URLSearchParams(location.search);
    if (this.secure && !this.s3.user && !page.get('bucket')) return () => signInPage(this); // public buckets need no sign-in
    if (!page.get('bucket')) return pages[page.get('page')] ?? homePage;
    return page.get('view') === 'settings' ? settingsPage : page.get('view') === 'history' ? historyPage : objectsPage;
  }

  /** Replaces the page and moves the focus to its first field or its heading, so that screen readers read it. */
  display(content, title) {
    this.#header();
    this.main.ariaBusy = null;
    this.main.replaceChildren(...[content].flat(Infinity).filter(Boolean));
    document.title = (title ? title + ' · ' : '') + 'Mini Ozone';
    /** @type {HTMLElement} */
    const heading = this.main.querySelector('[autofocus]') ?? this.main.querySelector('h1');
    if (heading?.localName === 'h1') heading.tabIndex = -1;
    heading?.focus({ preventScroll: true });
    scrollTo(0, history.state?.scrollY ?? 0);
  }

  /** Returns what went wrong and what to do. again repeats what failed. */
  explain(error, bucket, again = () => this.show()) {
    const next = {
      NoSuchBucket: 'Check the name, or create the bucket on the “Buckets” page.',
      AccessDenied: bucket ? 'The owner of the bucket can allow it in the bucket policy.' : 'An administrator can give you access on the “Access” page.',
      InvalidAccessKeyId: 'Sign out, and sign in with another access key.',
      ExpiredToken: 'Your session has ended. Sign out, and sign in again.',
      SignatureDoesNotMatch: 'Sign out, and sign in with the current secret key.',
    }[error.code];
    if (!error.code) console.error(error);
    const reason = error.code === 'AccessDenied' && !bucket ? [icon('lock'), h('h2', {}, 'Only administrators can see this page')] : problem(error, again);
    return h('div', { class: 'card empty' }, reason, next && h('p', {}, next), bucket && h('p', {}, h('a', { class: 'button', href: this.url({ page: 'buckets' }) }, 'All buckets')));
  }

  #header() {
    const { user } = this.s3;
    const page = new URLSearchParams(location.search);
    const current = page.get('bucket') ? 'buckets' : page.get('page') ?? 'buckets';
    const hidden = {
      requests: !this.may('admin:ServerTrace'), overview: user?.limited,
      access: !this.may('iam:ListUsers') && !this.may('iam:ListAccessKeys'),
    };
    const tabs = Object.entries(titles).filter(([name]) => !hidden[name]);
    document.getElementById('nav').replaceChildren(...user || !this.secure ? tabs.map(([name, title]) =>
      h('a', { href: this.url({ page: name }), 'aria-current': name === current && 'page' }, title)) : []);
    document.getElementById('account').replaceChildren(...user
      ? [h('a', { class: 'user', href: this.url({ page: 'keys' }), title: 'Your access keys' }, icon('user'), h('bdi', {}, user.name ?? user.accessKey)),
        h('button', { type: 'button', onclick: () => signOut(this) }, 'Sign out')]
      : this.secure && page.get('bucket') ? [h('button', { type: 'button', onclick: () => this.display(signInPage(this)) }, 'Sign in')] : []);
  }
}

/** Returns the parameters of the URL. */
const parameters = () => Object.fromEntries(new URLSearchParams(location.search));

const closeDialogs = () => document.querySelectorAll('dialog').forEach(dialog => dialog.close());

new App().start();
