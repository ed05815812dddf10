// Describes the data types, using the node's command table. See command.Preview.

import { bytes, count } from './format.js';
import { state } from './state.js';

export const typeNamed = (name) => state.live.types.find((t) => t.name === name) ?? {};

export const typeLabel = (name) => typeNamed(name).Label || name;

// Reports whether values of the type are shown and edited as one text.
export const isText = (name) => name === 'string' || Boolean(typeNamed(name).Text);

// Formats the size of a value. A negative size is unknown.
export function sizeOf({ type, size }) {
  const { Unit, Units } = typeNamed(type);
  if (size < 0) return '';
  return Unit ? `${count(size)} ${size === 1 ? Unit : Units}` : bytes(size);
}
