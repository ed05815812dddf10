// Confirmation dialogs, and the notifications that report the result of an action.

import { $, h, setChildren } from './dom.js';
import { post, postChange } from './server.js';

let hideTimer;

// Shows a notification for eight seconds.
export function notify(text, isError) {
  const toast = $('told');
  toast.textContent = text;
  toast.className = isError ? 'toast bad' : 'toast';
  toast.hidden = false;
  clearTimeout(hideTimer);
  hideTimer = setTimeout(() => {
    toast.hidden = true;
  }, 8000);
}

// Opens a dialog that describes an action, and calls action if the user confirms. If the action
// fails, the dialog stays open and displays the error. The result is a promise that resolves when
// the dialog has closed.
export function confirmAction({ question, text, warnings, button, danger }, action) {
  const dialog = $('dialog');
  const problem = h('p', { class: 'bad', role: 'alert' });
  const confirmButton = h(
    'button',
    { class: danger ? 'main danger' : 'main', type: 'submit' },
    button,
  );
  const form = h(
    'form',
    { method: 'dialog' },
    h('h2', {}, question),
    h('div', { class: 'text' }, text),
    warnings?.map((w) => h('p', { class: 'warning' }, w)),
    problem,
    h(
      'div',
      { class: 'buttons' },
      h('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel'),
      confirmButton,
    ),
  );
  // The user may close the dialog, and even open another one, while the action is running.
  const isShown = () => dialog.open && form.isConnected;
  form.addEventListener('submit', async (e) => {
    e.preventDefault();
    if (confirmButton.disabled) return;
    confirmButton.disabled = true;
    problem.textContent = '';
    try {
      await action();
      if (isShown()) dialog.close();
    } catch (error) {
      if (isShown()) problem.textContent = error.message;
      else notify(error.message, true);
      confirmButton.disabled = false;
    }
  });
  setChildren(dialog, form);
  dialog.showModal();
  (danger ? form.querySelector('button') : confirmButton).focus();
  return new Promise((resolve) => dialog.addEventListener('close', resolve, { once: true }));
}

let isPreparingChange = false;

// Requests a preview of a cluster change from the node, shows it in a dialog, and applies the
// change if the user confirms.
export async function confirmChange(request, onSuccess) {
  // A second dialog would replace the first one while the user is reading it.
  if (isPreparingChange) return;
  isPreparingChange = true;
  try {
    const consequences = await post('/console/consequences', request);
    confirmAction(
      { ...consequences, danger: ['remove', 'token', 'users'].includes(request.op) },
      async () => {
        const reply = await postChange('/console/admin', request);
        notify(
          reply.token
            ? `Cluster secret: ${reply.token}`
            : reply.changed === false
              ? 'There was nothing to change.'
              : `Done${reply.message ? `: ${reply.message}` : ''}.`,
        );
        onSuccess?.(reply);
      },
    );
  } catch (error) {
    notify(error.message, true);
  } finally {
    isPreparingChange = false;
  }
}
