/** Entry point of the dashboard, which every node serves. */
import { render } from 'preact';
import { Page } from './page.tsx';

document.querySelector('.waiting')?.remove();
render(<Page />, document.body);
