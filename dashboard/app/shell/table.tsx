import type { ComponentChildren } from 'preact';

/** A table that scrolls sideways if the page is too narrow for it. */
export const Table = ({
  heads,
  look = '',
  children,
}: {
  heads: readonly string[];
  look?: string;
  children: ComponentChildren;
}) => (
  <div class="scrolling" tabIndex={0}>
    <table class={look}>
      <thead>
        <tr>
          {heads.map((head) => (
            <th key={head}>{head}</th>
          ))}
        </tr>
      </thead>
      <tbody>{children}</tbody>
    </table>
  </div>
);
