// Questions before a change, and its result.
import { $, h, put } from './dom.js';
import { post } from './server.js';

let hide;

// tell shows a sentence for some seconds.
export function tell(text, bad) {
  const line = $('told');
  line.textContent = text;
  line.className = bad ? 'toast bad' : 'toast';
  line.hidden = false;
  clearTimeout(hide);
  hide = setTimeout(() => { line.hidden = true; }, 8000);
}

// ask shows what would happen, with a button that does it. work may fail: then its error stays in the dialog.
export function ask({ question, text, warnings, button, danger }, work) {
  const dialog = $('dialog'), problem = h('p', { class: 'bad', role: 'alert' });
  const yes = h('button', { class: danger ? 'main danger' : 'main', type: 'submit' }, button);
  const form = h('form', { method: 'dialog' }, h('h2', {}, question), h('p', {}, text), warnings?.map(w => h('p', { class: 'warning' }, w)), problem,
    h('div', { class: 'buttons' }, h('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel'), yes));
  form.addEventListener('submit', async e => {
    e.preventDefault();
    yes.disabled = true;
    try {
      await work();
      dialog.close();
    } catch (error) {
      problem.textContent = error.message;
      yes.disabled = false;
    }
  });
  put(dialog, form);
  dialog.showModal();
  (danger ? form.querySelector('button') : yes).focus();
}

// change asks the node what a change of the cluster would do, shows that, and sends the change after a yes.
export async function change(request, after) {
  try {
    const consequences = await post('/console/consequences', request);
    ask({ ...consequences, danger: ['remove', 'token', 'users'].includes(request.op) }, async () => {
      const reply = await post('/console/admin', request);
      tell(reply.token ? `The secret: ${reply.token}` : reply.changed === false ? 'There was nothing to change.' : `Done${reply.message ? `: ${reply.message}` : ''}.`);
      after?.(reply);
    });
  } catch (error) {
    tell(error.message, true);
  }
}
