// Signing in and out. A document serves only one login: whenever the user or the user's access
// changes, the page is loaded again, which is the one sure way to forget all of its data.

import { notify } from './dialog.js';
import { $ } from './dom.js';
import { get, onUnauthorized, poll, send } from './server.js';

// Reaches the browser's other tabs, which share the session but do not poll while they are hidden.
const otherTabs = new BroadcastChannel('session');

// Hides the page, and loads it again without its data. notice is shown if a login is then required.
export function restart(notice = '') {
  document.body.hidden = true;
  document.title = 'VegaDB console';
  sessionStorage.clear();
  sessionStorage.setItem('notice', notice);
  location.reload();
}

// Returns the name of the page's user. If there is none, it shows the login form and waits.
export async function authenticate() {
  const session = await new Promise((resolve) => {
    // Keep asking, because the node may be starting, or the user may sign in from another tab.
    const stop = poll(2000, async () => {
      const reply = await get('/console/session').catch((error) => ({ problem: error.message }));
      if (!reply.user) return showForm(reply);
      resolve(reply);
      stop();
    });
  });
  // This tab's storage, which holds the command history, belongs to one user.
  if (sessionStorage.getItem('user') !== session.user) sessionStorage.clear();
  sessionStorage.setItem('user', session.user);
  hideForm();
  showAccount(session);
  onUnauthorized(() => restart('Your session has ended.'));
  otherTabs.onmessage = () => restart();
  return session.user;
}

// Shows the login form, or updates it without changing what the user has typed.
function showForm({ problem = '', anonymous }) {
  $('unavailable').textContent = problem && `Cannot reach the cluster: ${problem}.`;
  $('anonymous').hidden = !anonymous;
  if (!$('login').hidden) return;
  $('notice').textContent = sessionStorage.getItem('notice');
  sessionStorage.clear();
  document.body.className = 'signed-out';
  $('login').hidden = false;
  $('login').elements.user.focus();
}

function hideForm() {
  $('login').reset();
  $('login').hidden = true;
  document.body.className = '';
}

function showAccount({ user, signed_in: signedIn, has_users: hasUsers }) {
  const button = $('account');
  button.hidden = !hasUsers;
  button.textContent = signedIn ? 'Sign out' : 'Sign in';
  button.title = `You are the user ${user}`;
  button.onclick = signOut;
  $('user').textContent = hasUsers ? user : '';
}

// Ends the session. This also brings up the login form for a user who has not signed in.
async function signOut() {
  try {
    await send('DELETE', '/console/session');
  } catch (error) {
    notify(`You are still signed in: ${error.message}.`, true);
    return;
  }
  otherTabs.postMessage('signed out');
  history.replaceState(null, '', '/'); // the address can contain a key's name
  restart();
}

async function signIn(user, password) {
  const { elements } = $('login');
  elements.submit.disabled = true;
  $('rejected').textContent = '';
  try {
    await send('POST', '/console/session', { user, password });
    if (!(await get('/console/session')).user) throw new Error('this browser blocks cookies');
    otherTabs.postMessage('signed in');
    restart();
  } catch (error) {
    $('rejected').textContent = `Cannot sign in: ${error.message}.`;
    elements.submit.disabled = false;
    elements.password.select();
  }
}

$('login').onsubmit = (e) => {
  e.preventDefault();
  const { user, password } = e.currentTarget.elements;
  signIn(user.value, password.value);
};
$('anonymous').onclick = () => signIn('default', '');
